package oauth

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

const (
	refreshIntervalMin = time.Second // between two refreshes, so that bogus key IDs cannot flood the provider
	missingTime        = time.Minute // how long a key ID that a refresh did not find triggers no further refresh
	missingCountMax    = 16
	kidSizeMax         = 1000
	warningCountMax    = 16 // skipped keys that are logged
	// startupPatience is how long a startup waits for a provider whose previous keys it has.
	startupPatience = 3 * time.Second
)

// A keySet caches the JWKS of one URL and refreshes it in one goroutine. (Kafka class RefreshingHttpsJwks.)
type keySet struct {
	*endpoint
	wanted chan struct{} // signals that an authentication is waiting for mu.refreshed
	cancel context.CancelFunc
	ended  chan struct{}

	// mu guards only these fields. It is not held during requests.
	mu struct {
		sync.Mutex
		keys      []jose.JSONWebKey
		skipped   []skippedKey
		failure   error         // of the last refresh; authentications then do not wait for the next one
		refreshed chan struct{} // closed when the next refresh to start has finished
		missing   []missingKid  // oldest first
	}
}

type missingKid struct {
	kid string
	at  time.Time
}

func openKeySet(ctx context.Context, o Options) (*keySet, error) {
	e, err := newEndpoint(o, JWKSKey, "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms")
	if err != nil {
		return nil, err
	}
	s := &keySet{endpoint: e, wanted: make(chan struct{}, 1), ended: make(chan struct{})}
	s.mu.refreshed = make(chan struct{})
	if err := s.load(ctx); err != nil {
		return nil, err
	}
	ctx, s.cancel = context.WithCancel(context.WithoutCancel(ctx))
	go s.run(ctx, o.Config.Milliseconds("sasl.oauthbearer.jwks.endpoint.refresh.ms"))
	return s, nil
}

// load obtains the first keys. The provider is asked even if its previous keys are known, because it may have revoked one.
func (s *keySet) load(ctx context.Context) error {
	var previous string
	if s.remembers() {
		previous = s.LastKnown.Answer(s.question())
	}
	keys, skipped, hasPrevious := parseKeys([]byte(previous))
	if !hasPrevious {
		return s.store(s.readWithRetry(ctx, nil))
	}
	s.mu.keys, s.mu.skipped = keys, skipped // no other goroutine has s yet
	limited, cancel := context.WithTimeout(ctx, startupPatience)
	defer cancel()
	if err := s.store(s.read(limited, nil)); err != nil {
		s.warnOfFailure(ctx, err)
	}
	return ctx.Err()
}

// remembers reports whether the keys outlast a restart. A file that cannot be read is a wrong setting of this node.
func (s *keySet) remembers() bool { return s.LastKnown != nil && !s.isFile() }

// question names the keys by a hash, because the URL may hold a secret.
func (s *keySet) question() string {
	return fmt.Sprintf("signing keys of %x", sha256.Sum256([]byte(s.url.String())))
}

func (s *keySet) warnOfFailure(ctx context.Context, err error) {
	if ctx.Err() == nil {
		s.Logger.Warn("cannot refresh the OAUTHBEARER JWKS; using the cached keys and retrying", "err", err)
	}
}

// failure returns the error of the last refresh.
func (s *keySet) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.failure
}

func (s *keySet) close() {
	s.cancel()
	<-s.ended
}

func (s *keySet) run(ctx context.Context, interval time.Duration) {
	defer close(s.ended)
	s.retryWhileFailing(ctx)
	for due := time.After(interval); ; {
		select {
		case <-ctx.Done():
			return
		case <-due:
		case <-s.wanted:
		}
		if err := s.refresh(ctx); err != nil {
			s.warnOfFailure(ctx, err)
		}
		s.retryWhileFailing(ctx)
		due = time.After(interval)
		_ = backoff.Sleep(ctx, refreshIntervalMin) // the select above handles cancellation
	}
}

func (s *keySet) retryWhileFailing(ctx context.Context) {
	delays := backoff.Exponential(s.backoff, s.backoffMax)
	for err := s.failure(); err != nil && delays.Wait(ctx) == nil; {
		err = s.refresh(ctx)
	}
}

func (s *keySet) refresh(ctx context.Context) error {
	s.mu.Lock()
	defer close(s.mu.refreshed)
	s.mu.refreshed = make(chan struct{})
	select {
	case <-s.wanted: // this refresh also serves the pending signal
	default:
	}
	s.mu.Unlock()
	return s.store(s.read(ctx, nil))
}

// store records the result of a read. A valid JWKS without keys revokes all keys.
func (s *keySet) store(body []byte, err error) error {
	keys, skipped, ok := parseKeys(body)
	if err == nil && !ok {
		err = fmt.Errorf(`%s: invalid JWKS: want a JSON object with a "keys" array`, s.name)
	}
	if err == nil && len(keys) == 0 {
		s.Logger.Warn("the JWKS has no usable signing key (RSA with 2048 to 16384 bits, EC or Ed25519); every OAUTHBEARER authentication will fail", "jwks", s.name)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.failure = err
	if err != nil {
		return err
	}
	if s.remembers() {
		s.LastKnown.Remember(s.question(), string(body))
	}
	for _, key := range skipped[:min(len(skipped), warningCountMax)] {
		if !key.expected && !slices.Contains(s.mu.skipped, key) {
			s.Logger.Warn("skipping a key of the JWKS; tokens that are signed with it are rejected", "jwks", s.name, "kid", fmt.Sprintf("%.64s", key.kid), "reason", key.reason)
		}
	}
	s.mu.keys, s.mu.skipped = keys, skipped
	return nil
}

// missingError explains why the set has no key with an ID.
func (s *keySet) missingError(kid string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.IndexFunc(s.mu.skipped, func(key skippedKey) bool { return kid == "" || key.kid == kid }); i >= 0 {
		return fmt.Errorf("no key can verify the token: the key %.64q of the JWKS is skipped because %s", s.mu.skipped[i].kid, s.mu.skipped[i].reason)
	}
	return fmt.Errorf("the JWKS has no key with the token's key ID %.64q", kid)
}

// find returns the keys with the given ID, or all keys if kid is empty. For an unknown ID it waits for a refresh, so
// that the first token that is signed with a new key is accepted.
func (s *keySet) find(ctx context.Context, kid string) []jose.JSONWebKey {
	keys, refreshed := s.findOrRequestRefresh(kid)
	if refreshed == nil {
		return keys
	}
	select {
	case <-refreshed:
	case <-s.ended:
	case <-ctx.Done():
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if keys = s.findLocked(kid); keys == nil {
		s.mu.missing = append(s.mu.missing[max(len(s.mu.missing)-missingCountMax+1, 0):], missingKid{kid, time.Now()})
	}
	return keys
}

func (s *keySet) findOrRequestRefresh(kid string) (keys []jose.JSONWebKey, refreshed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	missed := func(m missingKid) bool { return m.kid == kid && time.Since(m.at) < missingTime }
	if keys = s.findLocked(kid); keys != nil || s.mu.failure != nil || len(kid) > kidSizeMax || slices.ContainsFunc(s.mu.missing, missed) {
		return keys, nil
	}
	select {
	case s.wanted <- struct{}{}:
	default:
	}
	return nil, s.mu.refreshed
}

func (s *keySet) findLocked(kid string) (keys []jose.JSONWebKey) {
	for _, key := range s.mu.keys {
		if kid == "" || key.KeyID == kid {
			keys = append(keys, key)
		}
	}
	return keys
}

// verify checks that a key of the set signed the token, and returns the token's payload.
func (s *keySet) verify(ctx context.Context, token string) ([]byte, error) {
	signed, err := jose.ParseSignedCompact(token, signatureAlgorithms())
	if err != nil {
		return nil, errors.New("the token is not a JWT signed with RSA, ECDSA or EdDSA")
	}
	header := signed.Signatures[0].Protected
	keys := s.find(ctx, header.KeyID)
	if keys == nil {
		return nil, s.missingError(header.KeyID)
	}
	for _, key := range keys {
		if key.Algorithm == "" || key.Algorithm == header.Algorithm {
			if payload, err := signed.Verify(key.Key); err == nil {
				return payload, nil
			}
		}
	}
	return nil, errors.New("invalid signature")
}
