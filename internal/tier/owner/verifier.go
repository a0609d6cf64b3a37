package owner

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

const (
	// promptInterval is the least time between two writes of a presence that has news.
	promptInterval   = 2 * time.Second
	heartbeatTimeout = 10 * time.Second
	// lagPatience is how long a check waits for metadata that another broker has already applied.
	lagPatience = 2 * time.Second
)

// errListAgain ends a step that has changed the broker's role, because a rival may have done so at the same time.
var errListAgain = frozen(unverified, "the store does not list the object that this broker has just written in "+Directory)

// A verifier sends the requests of a Gate. Only the Gate's goroutine uses it.
type verifier struct {
	o      *Options
	bucket bucket

	// The inputs of the current step.
	lookedAt    time.Time // before the listing
	facts       Facts
	generations []uuid.UUID
	all, listed *listing // listed has only the cluster's objects
	peers       []*peer

	self   session
	own    presence
	joined bool // the place is verified and has the presence
	joins  int
	chosen bool // a claim has chosen the place, and most brokers have not reached it since
	proved bool // the place has held segments of the catalog
	owned  bool // this process has been an owner

	stored       int64     // the Sequence of the last write that succeeded
	listedStored int64     // stored, at the last listing
	attempted    time.Time // the last write
	writeErr     error     // of that write
	news         bool      // the presence should be written before the next heartbeat

	unreadable map[string]*unreadable // by the name of a presence or the generation of a backup

	afterClaim *scan // finds what a rival has uploaded during the last claim; nil once it has started

	began, wasMember, traced time.Time
	lacked                   metalog.Point // the version of a backup that the last check did not find in the metadata log
}

// verify returns nil if the broker may upload, a *freeze if it may not, and another error if the store has failed.
func (v *verifier) verify(ctx context.Context) error {
	const steps = 4 // a broker becomes a candidate and then an owner
	err := errListAgain
	for i := 0; i < steps && errors.Is(err, errListAgain); i++ {
		err = v.step(ctx)
	}
	if v.writeErr != nil || err != nil && !errors.Is(err, ErrFrozen) {
		v.restartWatch()
	}
	return err
}

func (v *verifier) step(ctx context.Context) error {
	stages := []func(context.Context) error{
		v.look, v.checkRivals, v.join, v.heartbeat, v.checkCandidates, v.checkMajority, v.useKey, v.promote,
	}
	for _, stage := range stages {
		err := stage(ctx)
		if err != nil {
			return err
		}
	}
	return nil
}

// loadFacts reports whether the cluster has tiered a topic.
func (v *verifier) loadFacts() bool {
	v.facts = v.o.Cluster.Facts()
	if v.facts.Member {
		v.wasMember = time.Now()
	}
	return !v.facts.identity().Generation.IsZero()
}

var errUnused = frozen(unverified, "the topic __remote_log_metadata does not exist")

// look lists Directory and updates the peers.
func (v *verifier) look(ctx context.Context) error {
	if !v.loadFacts() {
		return errUnused
	}
	id := v.facts.identity()
	if id.Generation != v.self.generation {
		b := v.facts.Image.Broker(v.o.NodeID)
		v.joined = false
		if b == nil || !v.facts.Member {
			return errNoMember
		}
		v.self, v.own.Upload, v.began = session{id.Generation, b.ID, b.Epoch, b.IncarnationID}, upload{}, time.Now()
	}
	v.lookedAt = time.Now()
	all, err := v.bucket.list(ctx)
	if err != nil {
		return err
	}
	if v.joined {
		same, err := v.isSamePlace(ctx, all, id)
		if err != nil {
			return err
		}
		v.joined = same
	}
	v.generations = all.generationsOf(id)
	v.all, v.listed, v.listedStored = all, all.only(v.generations), v.stored
	return v.readPeers(ctx)
}

// isSamePlace reports whether a listing is of the place that has this broker's last write. It reads the presence only if
// the store's modification times suggest that a copy has been put in that place.
func (v *verifier) isSamePlace(ctx context.Context, l *listing, id Identity) (bool, error) {
	if !l.has(id.name()) || !l.has(v.self.name()) {
		return false, nil
	}
	order := func(name string) int { return l.objects[name].Modified.Compare(v.all.objects[name].Modified) }
	if order(id.name()) == 0 && order(v.self.name()) == int(min(v.stored-v.listedStored, 1)) {
		return true, nil
	}
	p, err := v.bucket.presence(ctx, v.self)
	return p.Sequence >= v.stored, ignoreMissing(err)
}

func ignoreMissing(err error) error {
	if errors.Is(err, objectstore.ErrNotFound) {
		return nil
	}
	return err
}

// readPeers reads the presences that can affect a decision. Once a broker has joined, it does not read that of an owner
// again, so its requests do not grow with the cluster.
func (v *verifier) readPeers(ctx context.Context) error {
	known := map[session]*peer{}
	for _, p := range v.peers {
		known[p.session] = p
	}
	var peers []*peer
	var failure error
	for _, s := range v.listed.sessions {
		if s == v.self && v.joined {
			continue
		}
		p, listed := known[s], v.listed.objects[s.name()]
		if p == nil {
			p = &peer{session: s}
		}
		changed := listed.Size != p.listed.Size || !listed.Modified.Equal(p.listed.Modified)
		if known[s] == nil || p.watched() || !v.joined || changed && (p.Role != roleOwner || !p.intact()) {
			now, err := v.bucket.presence(ctx, s)
			err = v.tolerate(ctx, s.name(), listed.Modified, err)
			if errors.Is(err, objectstore.ErrNotFound) {
				return errListAgain // its successor may be missing from the listing
			} else if err != nil && v.unreadable[s.name()] != nil {
				failure = err
				continue // so that the waits for several unreadable objects overlap
			} else if err != nil {
				return err
			}
			if p.watched() && now.Sequence > p.Sequence {
				p.silentSince, p.changes = time.Now(), p.changes+1
			}
			p.presence, p.listed = now, listed
		}
		peers = append(peers, p)
	}
	if failure == nil {
		v.peers = peers
	}
	return failure
}

var errNoMember = frozen(unverified, "this broker cannot verify the tier while it is fenced or has no controller")

// checkRivals rejects a cluster that was replaced, rolled back or copied.
func (v *verifier) checkRivals(ctx context.Context) error {
	if len(v.listed.fences) > 0 {
		return errReplaced(v.o.URL, v.listed.fences[0].by)
	}
	if v.joined && v.own.Role == roleCandidate && slices.ContainsFunc(v.peers, (*peer).running) {
		err := v.become(ctx, roleCopy) // stored, because the original may be down when this cluster restarts
		if err != nil {
			return err
		}
	}
	err := v.own.Role.check(v.o.URL)
	if v.joined && err != nil {
		return err
	}
	v.catchUp(ctx, func() bool {
		return slices.ContainsFunc(v.peers, func(p *peer) bool { return p.Role == roleOwner && v.facts.lacks(p) && v.facts.mayLag(p.Metadata) })
	})
	err = checkHistory(&v.facts, v.peers, v.o.URL)
	if err != nil && !v.facts.Member {
		return errNoMember
	}
	return err
}

// catchUp has the active controller confirm the facts if the broker's metadata may be lagging.
func (v *verifier) catchUp(ctx context.Context, lags func() bool) {
	if !lags() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, lagPatience)
	defer cancel()
	err := v.o.Cluster.CatchUp(ctx)
	if f := v.o.Cluster.Facts(); f.identity() == v.facts.identity() {
		v.facts = f
		v.facts.confirmed = err == nil && f.Member
	}
}

// nextWrite returns when the presence must be written again.
func (v *verifier) nextWrite() time.Time {
	if v.news {
		return v.attempted.Add(promptInterval)
	}
	return v.attempted.Add(heartbeatInterval)
}

// heartbeat rewrites the presence if that is due. A broker that has lost its cluster stays silent, so that its
// replacement does not take it for an original. A failure freezes nothing, because a full store needs the deletions.
func (v *verifier) heartbeat(ctx context.Context) error {
	if v.facts.Member && !time.Now().Before(v.nextWrite()) {
		ctx, cancel := context.WithTimeout(ctx, heartbeatTimeout)
		defer cancel()
		_ = v.write(ctx) // it is repeated as news, and the store counts the failure
	}
	return nil
}

func (v *verifier) write(ctx context.Context) error {
	v.own.Sequence++
	v.own.Metadata, v.attempted = v.facts.point(), time.Now()
	err := v.bucket.put(ctx, v.bucket.key(v.self.name()), v.own.encode())
	v.news, v.writeErr = err != nil, err
	if err == nil {
		v.stored = v.own.Sequence
	}
	return err
}

// become writes the presence with another role. The role stays as it was if that fails.
func (v *verifier) become(ctx context.Context, r role) error {
	before := v.own.Role
	v.own.Role = r
	err := v.write(ctx)
	if err != nil {
		v.own.Role = before
	}
	return err
}

// checkMajority rejects a place that most brokers do not use, such as the old one after a move of the tier.
func (v *verifier) checkMajority(context.Context) error {
	isOwner := v.own.Role == roleOwner
	err := checkShared(&v.facts, v.o.NodeID, v.peers, v.o.URL, isOwner)
	switch {
	case err == nil:
		v.chosen = false
	case v.chosen:
	case isOwner && v.writeErr != nil: // a full store rejects the presences of the others too
	default:
		v.joined = false // the others may upload to another place meanwhile
		return err
	}
	return nil
}

// useKey checks that the brokers share their key pairs, and records the pair with which this one encrypts.
func (v *verifier) useKey(ctx context.Context) error {
	used := v.listed.usedKeys()
	err := checkKeys(&v.facts, &v.own, used, v.peers, v.o.URL)
	if err != nil || !v.own.encrypts() || slices.Contains(used, v.own.Active) {
		return err
	}
	return v.bucket.mark(ctx, usedKey{v.self.generation, v.own.Active}.name())
}

// promotion returns when the last of the watched peers will have been silent for long enough.
func (v *verifier) promotion() (at time.Time) {
	for _, p := range v.peers {
		if p.watched() && p.silentSince.Add(Silence).After(at) {
			at = p.silentSince.Add(Silence)
		}
	}
	return at
}

// promote makes a candidate an owner once the watched peers are known to have stopped. An owner removes the presences
// that its own supersedes.
func (v *verifier) promote(ctx context.Context) error {
	if v.own.Role == roleCandidate {
		if v.writeErr != nil {
			return v.writeFailed(ctx, v.writeErr)
		}
		if v.lookedAt.Before(v.promotion()) || !v.facts.Member {
			return nil
		}
		err := v.become(ctx, roleOwner)
		if err != nil {
			return v.writeFailed(ctx, err)
		}
		return errListAgain
	}
	if !v.owned {
		v.owned = true
		v.o.Cluster.RememberTier(v.facts.identity())
	}
	var keys []string
	for _, p := range v.peers {
		ownPredecessor := p.node == v.o.NodeID && p.epoch <= v.self.epoch
		ended := ownPredecessor || p.watched() || v.facts.Image.Broker(p.node) == nil
		if ended && !p.removed && v.supersedes(p) {
			keys, p.removed = append(keys, v.bucket.key(p.name())), true
		}
		p.silentSince = time.Time{}
	}
	if len(keys) > 0 {
		ctx, cancel := context.WithTimeout(ctx, heartbeatTimeout)
		defer cancel()
		_ = v.bucket.store.Delete(ctx, keys...) // the next process tries again
	}
	return nil
}

// supersedes reports whether this broker's presence shows all the metadata that a peer's does.
func (v *verifier) supersedes(p *peer) bool {
	return !v.facts.lacks(p) && p.Metadata.Offset <= v.own.Metadata.Offset
}

// release records a clean shutdown, which spares a takeover and the next process their wait.
func (v *verifier) release(ctx context.Context) error {
	const recently = 10 * time.Second // a controlled shutdown fences the broker
	v.loadFacts()
	v.own.Stopped, v.own.Detached = true, time.Since(v.wasMember) > recently
	return v.write(ctx)
}
