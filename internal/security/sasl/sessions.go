package sasl

import (
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/security/sessions"
)

// This file describes the credentials of SCRAM, delegation tokens and PLAIN to package sessions.

// ScramKey names a SCRAM credential.
func ScramKey(m scram.Mechanism, user string) sessions.Key {
	return sessions.Key{Kind: m.String(), Name: user}
}

// ScramState returns the state of a SCRAM credential. The StoredKey depends on the password, the salt and the iterations.
func ScramState(c scram.Credential, exists bool) sessions.State {
	return sessions.State{Exists: exists, Version: string(c.StoredKey)}
}

// TokenKey names a delegation token.
func TokenKey(id string) sessions.Key { return sessions.Key{Kind: "delegation token", Name: id} }

// TokenState returns the state of a delegation token in users.
func TokenState(users Users, id string) sessions.State {
	_, expires, exists := users.Token(id)
	return sessions.State{Exists: exists, Expires: expires}
}

func (s *Server) plainKey(user string) sessions.Key {
	return sessions.Key{Kind: plainName, Name: user, Listener: s.listener}
}

func (p passwords) state(user string) sessions.State {
	hash, exists := p[user]
	if !exists {
		return sessions.State{}
	}
	return sessions.State{Exists: true, Version: string(hash[:])}
}

// reportPasswords tells the table what has become of the PLAIN users of an earlier configuration.
func (s *Server) reportPasswords(before, now passwords) {
	for user := range before {
		if state := now.state(user); state.Exists {
			s.sessions.Changed(s.plainKey(user), state)
		} else {
			s.sessions.Removed(s.plainKey(user), before.state(user), state)
		}
	}
}

// GroupOf returns the group that a login would join now, or nil. It verifies no secret, so the caller must authenticate
// afterwards. With byToken, user is the ID of a delegation token.
func (s *Server) GroupOf(mechanism, user string, byToken bool) *sessions.Group {
	if mechanism == plainName {
		_, group := s.openPlain(user)
		return group
	}
	for _, server := range s.scrams {
		if server.mechanism.String() == mechanism {
			l := &scramLogin{scramServer: server, user: user, byToken: byToken}
			l.open(time.Now())
			return l.group
		}
	}
	return nil
}

// openPlain returns the current passwords, and the group of a user's.
func (s *Server) openPlain(user string) (p passwords, _ *sessions.Group) {
	group := s.sessions.Open(s.plainKey(strings.Clone(user)), func() sessions.State {
		p = *s.passwords.Load()
		return p.state(user)
	})
	return p, group
}

// open reads the credential with which the client will be verified, and its group. An unknown user gets a decoy.
func (l *scramLogin) open(now time.Time) {
	name := strings.Clone(l.user) // the table must not retain the whole message
	if l.byToken {
		l.group = l.sessions.Open(TokenKey(name), func() sessions.State { return TokenState(l.users, name) })
		l.credential, _, _ = l.lookup(now) // not with the table locked, because it derives a key
		return
	}
	l.group = l.sessions.Open(ScramKey(l.mechanism, name), func() sessions.State {
		var err error
		l.credential, _, err = l.lookup(now)
		return ScramState(l.credential, err == nil)
	})
}
