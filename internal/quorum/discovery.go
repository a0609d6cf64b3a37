package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/neterr"
)

// A Bootstrap lets new controllers that name each other as voters form a cluster without a format step.
type Bootstrap struct {
	NodeID int32
	Voters []Voter
	Dial   func(ctx context.Context, address string) (net.Conn, error)
	NewID  func() string // generates a cluster id
	Preset bool          // NewID returns a configured id, so any voter may call it

	Restored bool // see metalog.IsRestored

	// NoNewCluster is the error of Agree if a new cluster would form. If it is nil, this node may take part in that.
	NoNewCluster error

	RequestTimeout time.Duration
	Logger         *slog.Logger
}

// bootstrapInterval is the wait between two rounds of requests.
const bootstrapInterval = 100 * time.Millisecond

// Agree returns the id of the cluster that this node belongs to. If another voter has a cluster id, this node adopts
// it. Otherwise the voter with the lowest node id generates one, once a majority of the voters is running and new. The
// voters of an existing cluster that are merely offline cannot form such a majority.
func (f *Bootstrap) Agree(ctx context.Context) (string, error) {
	waiting := f.beginWait("this node has no cluster id yet; waiting for the other voters", "voters", f.addresses())
	for {
		id, fresh, unreachable, err := f.requestClusterIDs(ctx)
		switch {
		case err != nil || id != "":
			return id, err
		case fresh > len(f.Voters)/2 && f.NoNewCluster != nil:
			return "", f.NoNewCluster
		case fresh > len(f.Voters)/2 && (f.Preset || f.hasLowestID()):
			// Without a preset, only one voter generates the ID, because two would generate different ones.
			return f.NewID(), nil
		}
		if err := waiting.next(ctx, unreachable); err != nil {
			return "", fmt.Errorf("cannot determine the cluster id: one of the voters %v must already have it, or a majority of them, including the lowest node id, must be running to bootstrap a new cluster: %w",
				f.addresses(), err)
		}
	}
}

// A bootstrapWait logs why a new node is still waiting for other controllers.
type bootstrapWait struct {
	logger  *slog.Logger
	message string
	began   time.Time
	logged  time.Time // zero before the first round
	cause   error     // the errors of the last round that was not interrupted
}

func (f *Bootstrap) beginWait(message string, args ...any) *bootstrapWait {
	return &bootstrapWait{logger: f.Logger.With(args...), message: message, began: time.Now()}
}

// unresolvedHint names the way out of a wait that would never end: a node is not ready without the other voters, and
// some platforms publish only the names of nodes that pass their health check.
const unresolvedHint = "if names resolve only after a health check has passed, as on Docker Swarm, add --live to that check"

// next waits until the next round, and returns an error if ctx ends. unreachable says why controllers did not respond.
// It logs after the first round and then at intervals. Until absenceMax has passed, the lines are not warnings if the
// other controllers only seem to be starting.
func (w *bootstrapWait) next(ctx context.Context, unreachable []error) error {
	// After ctx has ended, the requests have failed only because of that, which would hide the real cause.
	if ctx.Err() == nil {
		w.cause = errors.Join(unreachable...)
	}
	due := func() bool { return w.logged.IsZero() || time.Since(w.logged) >= warnInterval }
	if ctx.Err() == nil && due() {
		level := slog.LevelWarn
		unexpected := slices.ContainsFunc(unreachable, func(err error) bool { return !MayBeStarting(err) })
		if time.Since(w.began) < absenceMax && !unexpected {
			level = slog.LevelInfo
		}
		w.logged = time.Now()
		args := []any{"unreachable", unreachable}
		if errors.As(w.cause, new(*net.DNSError)) {
			args = append(args, "hint", unresolvedHint)
		}
		w.logger.Log(ctx, level, w.message, args...)
	}
	if err := backoff.Sleep(ctx, bootstrapInterval); err != nil {
		return errors.Join(err, w.cause)
	}
	return nil
}

// MayBeStarting reports whether a failed request is what a controller causes before and during its startup: it refuses
// connections at first, and then closes them until it can respond.
func MayBeStarting(err error) bool {
	return neterr.Refused(err) || neterr.Reset(err) || errors.Is(err, io.EOF)
}

// hasLowestID reports whether this node is the voter that generates the cluster id.
func (f *Bootstrap) hasLowestID() bool {
	return !slices.ContainsFunc(f.Voters, func(v Voter) bool { return v.ID < f.NodeID })
}

func (f *Bootstrap) addresses() (list []string) {
	for _, v := range f.Voters {
		list = append(list, fmt.Sprintf("%d@%s", v.ID, v.Address))
	}
	return list
}

// requestClusterIDs sends one request to every other voter. It returns the cluster id if any voter has one, the number
// of voters without one, including this node, and the errors of the voters that did not respond.
func (f *Bootstrap) requestClusterIDs(ctx context.Context) (id string, fresh int, unreachable []error, err error) {
	type response struct {
		voter Voter
		id    string
		err   error
	}
	responses := make(chan response)
	for _, v := range f.Voters {
		go func() {
			id, err := f.requestClusterID(ctx, v)
			responses <- response{v, id, err}
		}()
	}
	var knows Voter
	for range f.Voters {
		a := <-responses
		switch {
		case a.err != nil:
			unreachable = append(unreachable, fmt.Errorf("voter %d at %s: %w", a.voter.ID, a.voter.Address, a.err))
		case a.id == "":
			fresh++
		case id != "" && a.id != id:
			err = fmt.Errorf("inconsistent cluster ids: voter %d belongs to cluster %s, but voter %d belongs to cluster %s",
				knows.ID, id, a.voter.ID, a.id)
		default:
			knows = a.voter
			id = a.id
		}
	}
	return id, fresh, unreachable, err
}

func (f *Bootstrap) requestClusterID(ctx context.Context, v Voter) (id string, err error) {
	if v.ID == f.NodeID {
		return "", nil
	}
	return f.request(ctx, v.Address, ClusterKey)
}

func (f *Bootstrap) request(ctx context.Context, address string, key uint16) (response string, err error) {
	response, _, err = f.requestWithFacts(ctx, address, key)
	return response, err
}

func (f *Bootstrap) requestWithFacts(
	ctx context.Context,
	address string,
	key uint16,
) (response string, facts *Facts, err error) {
	ctx, cancel := context.WithTimeout(ctx, f.RequestTimeout)
	defer cancel()
	nc, err := f.Dial(ctx, address)
	if err != nil {
		return "", nil, err
	}
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { nc.SetDeadline(time.Unix(1, 0)) })()
	return roundTrip(nc, key, nil, nil)
}

// Discover finds the node ids of the controllers at the given addresses (controller.quorum.bootstrap.servers). If all
// of them are running and new, and this node is among them, it returns them as the initial voters. If one of them
// already has metadata it returns nil, and this node learns the voters from the log. The controllers of a restored
// cluster all have metadata, so only one that has a leader shows that the voters are chosen.
func (f *Bootstrap) Discover(ctx context.Context, addresses []string) ([]Voter, error) {
	message := "this controller has no metadata yet; waiting for a controller of an existing cluster, or for all controllers to bootstrap a new one"
	needed := "metadata"
	if f.Restored {
		message = "this controller was restored; waiting for all controllers, because the first startup needs each of them"
		needed = "a leader"
	}
	waiting := f.beginWait(message, "controllers", addresses)
	for routed := time.Now(); ; {
		r := f.discoverOnce(ctx, addresses)
		if r.misrouted == nil {
			routed = time.Now()
		}
		switch met := r.met; {
		case r.hasLeader:
			return nil, nil
		case r.hasMetadata && !f.Restored: // restored controllers have metadata before their voters are chosen
			return nil, nil
		case r.misrouted != nil && time.Since(routed) < staleAddressMax:
			// DNS probably has a stale entry, so a bootstrap now would leave out a voter.
		case len(met) == len(addresses) && slices.ContainsFunc(met, func(v Voter) bool { return v.ID == f.NodeID }):
			// Every controller must have responded, because a silent one may have metadata. Two addresses may be names
			// of one controller.
			slices.SortStableFunc(met, func(a, b Voter) int { return cmp.Compare(a.ID, b.ID) })
			return slices.CompactFunc(met, func(a, b Voter) bool { return a.ID == b.ID }), nil
		}
		if err := waiting.next(ctx, append(r.unreachable, r.misrouted...)); err != nil {
			return nil, fmt.Errorf("cannot join or bootstrap a cluster: one of the controllers %v must already have %s, or all of them must be running: %w",
				addresses, needed, err)
		}
	}
}

// staleAddressMax is how long a listed address may reach the controller of another listed address before both are taken
// for names of one controller. Until then DNS probably has a stale entry, and bootstrapping would leave out a voter
// or give it the wrong address.
const staleAddressMax = 2 * time.Minute

// identityFormat has the node id, whether the node has metadata, and its advertised address.
const identityFormat = "%d %t %s"

// A discoveryRound is the result of one request to each controller.
type discoveryRound struct {
	met         []Voter // the controllers that have responded
	hasMetadata bool    // one of them has
	hasLeader   bool    // one that has metadata also has a leader
	unreachable []error // of the others
	misrouted   []error // of those in met that advertise another of the listed addresses
}

func (f *Bootstrap) discoverOnce(ctx context.Context, addresses []string) (r discoveryRound) {
	responses := make([]string, len(addresses))
	errs := make([]error, len(addresses))
	facts := make([]*Facts, len(addresses))
	var requests sync.WaitGroup
	for i, address := range addresses {
		requests.Go(func() { responses[i], facts[i], errs[i] = f.requestWithFacts(ctx, address, IdentityKey) })
	}
	requests.Wait()
	for i, response := range responses {
		v := Voter{Address: addresses[i]}
		var has bool
		var advertised string
		// Two fields are enough to get to Admit, which reports a release that is too old to send more.
		if n, err := fmt.Sscanf(response, identityFormat, &v.ID, &has, &advertised); n < 2 || errs[i] != nil {
			r.unreachable = append(r.unreachable, fmt.Errorf("%s: %w", v.Address, cmp.Or(errs[i], err)))
			continue
		}
		if advertised != v.Address && slices.Contains(addresses, advertised) {
			err := fmt.Errorf("%s reaches node %d, whose address is %s", v.Address, v.ID, advertised)
			r.misrouted = append(r.misrouted, err)
		}
		r.met = append(r.met, v)
		r.hasMetadata = r.hasMetadata || has
		if has && facts[i] != nil && facts[i].HasLeader {
			r.hasLeader = true
		}
	}
	return r
}

// AppendIdentityResponse appends the response to an IdentityKey request.
func AppendIdentityResponse(b []byte, node int32, hasMetadata bool, address string) []byte {
	return appendString(b, fmt.Sprintf(identityFormat, node, hasMetadata, address))
}
