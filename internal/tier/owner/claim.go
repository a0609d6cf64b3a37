package owner

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// claimToken returns the value of ClaimKey that overrides the nth freeze of a process. It fits no other freeze, so a value
// that stays in the metadata, or is in a copy of it, has no effect.
func claimToken(s session, n int) string {
	sum := sha256.Sum256(fmt.Append(nil, s.name(), " ", n))
	return fmt.Sprintf("%x", sum[:6])
}

// Claim acts like a value of ClaimKey.
func (g *Gate) Claim(token string) {
	g.claim.Store(&token)
	g.Hurry()
}

// isClaimed reports whether an operator has given a token in either way.
func (r *runner) isClaimed(token string) bool {
	given := r.claim.Load()
	return r.v.facts.Claim == token || given != nil && *given == token
}

// claim makes this cluster the owner of the place that the last step has listed. The other brokers of the cluster then
// find no reason for a freeze, and those of any rival do. It deletes no segment and no backup, and may be repeated.
func (v *verifier) claim(ctx context.Context, c cause, token string) error {
	if c == diverged || c == replaced { // first, because the other brokers may adopt uploads once the freeze has ended
		s := &scan{generation: v.self.generation, claimedMs: time.Now().UnixMilli()}
		limited, cancel := context.WithTimeout(ctx, scanTimeout)
		defer cancel()
		err := s.run(limited, v.o, v.bucket.store)
		if err != nil {
			return fmt.Errorf("cannot record the uploads of the discarded history: %w", err)
		}
		v.afterClaim = s
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	traces, err := v.findTraces(ctx)
	if err != nil {
		return err
	}
	rivals := v.all.withSuccessors(slices.Concat(v.generations, traces.Successors))
	rivals = slices.DeleteFunc(rivals, func(g uuid.UUID) bool { return slices.Contains(v.generations, g) })
	err = v.bucket.fence(ctx, rivals, v.self.generation)
	if err == nil && c == diverged {
		err = v.bucket.setAside(ctx, traces.Objects, token)
	}
	if err == nil && c == wrongKey && v.own.encrypts() {
		err = v.bucket.mark(ctx, usedKey{v.self.generation, v.own.Active}.name())
	}
	if err != nil {
		return err
	}
	views, _ := v.o.Catalog.Partitions() // segments that are not replayed yet need another claim if they are missing
	for _, s := range chooseSamples(views, 1, 0) {
		v.own.Newest = max(v.own.Newest, s.EventTimestamp)
		if c == wrongPlace || c == wrongKey {
			v.own.Accepted = max(v.own.Accepted, s.EventTimestamp)
		}
	}
	var keys []string
	for _, p := range v.peers {
		v.own.Accepted, p.silentSince = max(v.own.Accepted, p.Accepted), time.Time{}
		if p.session != v.self {
			keys = append(keys, v.bucket.key(p.name()))
		}
	}
	for _, f := range v.listed.fences {
		keys = append(keys, v.bucket.key(f.name()))
	}
	v.chosen = true
	err = v.enter(ctx, roleOwner)
	v.joined = false // the checks that the claim does not override still apply
	if !errors.Is(err, errListAgain) {
		return err
	}
	if len(keys) > 0 {
		err = v.bucket.store.Delete(ctx, keys...)
		if err != nil {
			return err
		}
	}
	return backoff.Sleep(ctx, listingAgeMax) // a rival may still act on its last listing
}

// setAside copies state objects, because this cluster's next backups will replace them.
func (b bucket) setAside(ctx context.Context, names []string, token string) error {
	for _, name := range names {
		data, err := b.get(ctx, b.prefix+remote.StatePrefix+name, math.MaxInt32)
		if err == nil {
			err = b.put(ctx, b.prefix+asideDirectory+token+"/"+name, data)
		}
		if ignoreMissing(err) != nil {
			return fmt.Errorf("cannot set the backup %s aside: %w", name, err)
		}
	}
	return nil
}
