package sasl

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/security/sessions"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

const (
	scramMessageSizeMax = 4096   // small, because the first message is retained until the second arrives
	derivedCountMax     = 10_000 // size of the cache of delegation token credentials
)

// A scramServer is one SCRAM mechanism of a listener. (RFC 5802, 7677; Kafka class ScramSaslServer.)
//
//	client  n,[a=user],n=user,r=client nonce[,tokenauth=true]
//	server  r=both nonces,s=salt,i=iterations
//	client  c=base64 of "n,[a=user],",r=both nonces,p=proof
//	server  v=signature
type scramServer struct {
	mechanism scram.Mechanism
	users     Users
	sessions  *sessions.Table
	tokenKey  security.Secret
	saltKey   security.Secret // derives the salts of unknown users and delegation tokens
	nonce     func() string

	deriving chan struct{} // holds a token while checkPassword derives a key

	// mu guards only the maps. It is not held during key derivation.
	mu struct {
		sync.Mutex
		derived  map[string]scram.Credential // by token ID; users decides whether the token is still valid
		verified map[string]bool             // the fingerprints of passwords that checkPassword has accepted
	}
}

func newScramServer(m scram.Mechanism, o Options) *scramServer {
	s := &scramServer{mechanism: m, users: o.Users, sessions: o.Sessions, tokenKey: o.TokenKey, saltKey: security.Hide(rand.Text()), nonce: rand.Text, deriving: make(chan struct{}, 1)}
	s.mu.derived, s.mu.verified = map[string]scram.Credential{}, map[string]bool{}
	return s
}

// A scramLogin is the state that the first step passes to the second.
type scramLogin struct {
	*scramServer
	header, bare          string // the two parts of the client's first message
	authorizationID, user string
	byToken               bool
	clientNonce, nonces   string
	serverFirst           string
	credential            scram.Credential // the one whose salt the client has received
	group                 *sessions.Group
}

func (s *scramServer) first(_ context.Context, message string, now time.Time) outcome {
	l := &scramLogin{scramServer: s}
	if !l.parseFirst(message) {
		return reject("", "malformed first message", "")
	}
	if l.authorizationID != "" && l.authorizationID != l.user {
		return rejectAuthorizationID(l.user)
	}
	l.open(now) // an unknown user is rejected only in the final step
	l.nonces = l.clientNonce + s.nonce()
	l.serverFirst = fmt.Sprintf("r=%s,s=%s,i=%d", l.nonces, encode(l.credential.Salt), l.credential.Iterations)
	return outcome{response: l.serverFirst, next: l.final}
}

func (l *scramLogin) parseFirst(message string) (ok bool) {
	if l.authorizationID, l.bare, ok = cutGS2(message); !ok || len(message) > scramMessageSizeMax {
		return false
	}
	l.header = strings.TrimSuffix(message, l.bare)
	fields := strings.Split(l.bare, ",")
	if strings.HasPrefix(l.bare, "m=") {
		fields = fields[1:]
	}
	if len(fields) < 2 || !strings.HasPrefix(fields[1], "r=") {
		return false
	}
	for _, field := range fields[2:] {
		key, value, _ := strings.Cut(field, "=")
		if !consistsOf(key, isLetter) || value == "" {
			return false
		}
		if key == "tokenauth" {
			l.byToken = strings.EqualFold(value, "true")
		}
	}
	l.clientNonce = fields[1][2:]
	l.user, ok = saslName(fields[0], "n=")
	return ok && consistsOf(l.clientNonce, isVisible)
}

// final verifies the client's proof. A credential that was removed during the exchange is rejected. One that was replaced
// is accepted, and the session then shares its rollout time, because the new one may be the same password with a new salt.
func (l *scramLogin) final(_ context.Context, message string, now time.Time) outcome {
	signed, proof, err := l.parseFinal(message)
	if err != nil {
		return reject(l.user, err.Error(), "")
	}
	credential := l.credential
	_, identity, err := l.lookup(now)
	authMessage := []byte(l.bare + "," + l.serverFirst + "," + signed)
	clientKey := l.mechanism.HMAC(credential.StoredKey, authMessage)
	subtle.XORBytes(clientKey, clientKey, proof)
	verified := hmac.Equal(l.mechanism.Hash(clientKey), credential.StoredKey) && len(proof) == len(clientKey)
	switch {
	case err != nil:
		return reject(l.user, err.Error(), "")
	case !verified:
		return reject(l.user, "wrong password", "")
	}
	if reason := l.group.Ended(); reason != "" {
		return reject(l.user, string(reason), "")
	}
	identity.Group = l.group
	return outcome{response: "v=" + encode(l.mechanism.HMAC(credential.ServerKey, authMessage)), done: identity}
}

// parseFinal returns the final message without its proof, and the proof.
func (l *scramLogin) parseFinal(message string) (signed string, proof []byte, err error) {
	signed, encoded, found := strings.Cut(message, ",p=")
	fields := strings.SplitN(signed, ",", 3)
	proof, err = base64.StdEncoding.DecodeString(encoded)
	switch {
	case !found || err != nil || encode(proof) != encoded || len(fields) < 2:
		return "", nil, errors.New("malformed final message")
	case fields[0] != "c="+encode([]byte(l.header)):
		return "", nil, errors.New("wrong channel binding")
	case !equal(fields[1], "r="+l.nonces) && !equal(fields[1], "r="+l.clientNonce+l.nonces):
		// The nonce must be checked (CVE-2024-56128). librdkafka before 2.6.1 sends its own nonce twice, which Kafka
		// 3.9 accepts and Kafka 4 rejects. gregor accepts it.
		return "", nil, errors.New("wrong nonce")
	}
	return signed, proof, nil
}

// lookup returns the credential and identity of the user or token. With an error, it returns a decoy credential that
// looks real but matches no proof.
func (l *scramLogin) lookup(now time.Time) (scram.Credential, *Identity, error) {
	decoy := scram.Credential{Salt: l.salt(), Iterations: scram.IterationsMin}
	if !l.byToken {
		switch credential, ok := l.users.Scram(l.mechanism, l.user); {
		case !ok:
			return decoy, nil, errors.New("unknown user")
		case credential.Iterations < scram.IterationsMin:
			return decoy, nil, errors.New("too few iterations in the stored credential")
		default:
			return credential, &Identity{Principal: security.User(l.user)}, nil
		}
	}
	switch owner, expires, ok := l.users.Token(l.user); {
	case l.tokenKey.Reveal() == "":
		return decoy, nil, errors.New("delegation tokens are not enabled")
	case !ok:
		return decoy, nil, errors.New("unknown delegation token")
	case !now.Before(expires):
		return decoy, nil, errors.New("expired delegation token")
	default:
		credential, err := l.derive(l.user, decoy.Salt)
		return credential, &Identity{Principal: owner, ByToken: true, Expires: expires}, err
	}
}

// salt derives a salt that is the same on every attempt with a name. A token and a user with the same name get
// different salts, because otherwise comparing the two would reveal which users exist.
func (l *scramLogin) salt() []byte {
	return scram.SaltOf(scram.SHA256.HMAC([]byte(l.saltKey.Reveal()), fmt.Append(nil, l.byToken, l.user)))
}

// derive returns the credential of a delegation token. It caches the result, because PBKDF2 is expensive. (Kafka class
// DelegationTokenCache.)
func (s *scramServer) derive(id string, salt []byte) (scram.Credential, error) {
	s.mu.Lock()
	credential, ok := s.mu.derived[id]
	s.mu.Unlock()
	if ok {
		return credential, nil
	}
	salted, err := s.mechanism.Salt(security.Hide(encode(scram.TokenHMAC(s.tokenKey, id))), salt, scram.IterationsMin)
	if err != nil {
		return credential, err
	}
	credential = s.mechanism.Credential(salted, salt, scram.IterationsMin)
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.mu.derived) >= derivedCountMax {
		clear(s.mu.derived)
	}
	s.mu.derived[strings.Clone(id)] = credential
	return credential, nil
}

func encode(b []byte) string { return base64.StdEncoding.EncodeToString(b) }
func equal(a, b string) bool { return hmac.Equal([]byte(a), []byte(b)) }
