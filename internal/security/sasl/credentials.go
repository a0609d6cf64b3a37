package sasl

import (
	"context"
	"crypto/hmac"
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// This file checks the credentials of an HTTP request against the users of a listener.

// CheckPassword returns the principal of a PLAIN or SCRAM user, or "" if the password is not that user's.
func (s *Server) CheckPassword(ctx context.Context, user, password string, now time.Time) security.Principal {
	if _, enabled := s.first[plainName]; enabled {
		if o := s.plain(ctx, "\x00"+user+"\x00"+password, now); o.done != nil {
			return o.done.Principal
		}
	}
	for _, derive := range []bool{false, true} { // a password that one mechanism knows must not wait for another
		for _, server := range s.scrams {
			if server.checkPassword(ctx, user, password, derive, now) {
				return security.User(user)
			}
		}
	}
	return ""
}

// checkPassword remembers correct passwords, because each request repeats one and PBKDF2 is expensive. Without derive, it accepts
// only those. The fingerprint includes the stored key, so a changed or deleted credential takes effect at once.
func (s *scramServer) checkPassword(ctx context.Context, user, password string, derive bool, now time.Time) bool {
	credential, _, unknown := (&scramLogin{scramServer: s, user: user}).lookup(now)
	fingerprint := string(scram.SHA256.HMAC([]byte(s.saltKey.Reveal()), fmt.Appendf(nil, "%x %s", credential.StoredKey, password)))
	s.mu.Lock()
	verified := s.mu.verified[fingerprint]
	s.mu.Unlock()
	if verified || !derive {
		return verified
	}
	select {
	case s.deriving <- struct{}{}:
		defer func() { <-s.deriving }()
	case <-ctx.Done():
		return false
	}
	salted, err := s.mechanism.Salt(security.Hide(password), credential.Salt, credential.Iterations) // for an unknown user too, who must take as long
	if err != nil || unknown != nil || !hmac.Equal(s.mechanism.Credential(salted, credential.Salt, credential.Iterations).StoredKey, credential.StoredKey) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.mu.verified) >= derivedCountMax {
		clear(s.mu.verified)
	}
	s.mu.verified[fingerprint] = true
	return true
}

// CheckToken returns the principal of an OAuth token, or "" if OAUTHBEARER would not accept it.
func (s *Server) CheckToken(ctx context.Context, token string, now time.Time) security.Principal {
	if s.validator == nil {
		return ""
	}
	subject, _, err := s.validator.Validate(ctx, token, now)
	if err != nil {
		return ""
	}
	return security.User(subject)
}
