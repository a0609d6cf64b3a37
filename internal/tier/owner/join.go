package owner

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

const (
	// catalogPatience is how long a broker waits for the whole catalog. It then uses the part that it has, so that one
	// offline partition does not stop all uploads.
	catalogPatience = 20 * time.Second
	catalogTimeout  = 5 * time.Second

	// tracesAgeMax is how often a broker that deletes segments looks for a restore by an earlier release.
	tracesAgeMax = time.Minute
)

var errNoCatalog = frozen(unverified, "this broker cannot verify the tier until it has replayed __remote_log_metadata")

// join verifies the place and then writes the broker's presence, unless the place still has it.
func (v *verifier) join(ctx context.Context) error {
	if v.joined {
		return nil
	}
	if !v.facts.Member {
		return errNoMember
	}
	views, err := v.o.Catalog.Partitions()
	tierIsUnknown := len(views) == 0 && !hasOwner(v.peers)
	if err != nil && (time.Since(v.began) < catalogPatience || tierIsUnknown) {
		return errNoCatalog
	}
	err = v.checkTraces(ctx)
	if err == nil {
		err = v.checkUploads(ctx)
	}
	if err == nil {
		err = v.checkPlace(ctx, views)
	}
	if causeOf(err) == wrongPlace {
		for _, p := range v.peers { // their newer presences in the right place must not count as signs of life
			p.silentSince, p.changes = time.Time{}, 0
		}
	}
	if err != nil {
		return err
	}
	r := roleCandidate
	if v.own.Role == roleOwner {
		r = roleOwner
	}
	for _, p := range v.peers {
		if r == roleCandidate && !p.watched() && v.facts.mayBeOriginal(p) {
			p.silentSince = time.Now()
		}
	}
	err = v.enter(ctx, r)
	if errors.Is(err, errListAgain) {
		return err
	}
	return v.writeFailed(ctx, err)
}

// enter writes the cluster's identity and the broker's presence. It returns errListAgain if it succeeds.
func (v *verifier) enter(ctx context.Context, r role) (err error) {
	name := v.facts.identity().name()
	if !v.listed.has(name) {
		err = v.bucket.mark(ctx, name)
	}
	if err == nil {
		err = v.become(ctx, r)
	}
	if err != nil {
		return err
	}
	v.joined, v.joins = true, v.joins+1
	return errListAgain
}

// checkTraces finds a restore or a rollback that happened under a release without presences and fences. It also
// rejects a new place that is occupied.
func (v *verifier) checkTraces(ctx context.Context) error {
	began := time.Now()
	t, err := v.findTraces(ctx)
	if err != nil {
		return err
	}
	for _, successor := range t.Successors {
		claimedBack := func(f fence) bool { return f.replaced == successor && slices.Contains(v.generations, f.by) }
		if !slices.ContainsFunc(v.all.fences, claimedBack) {
			v.joined = false
			return errReplaced(v.o.URL, successor)
		}
	}
	if isNewHere := !v.joined && len(v.listed.identities) == 0 && len(t.Objects) == 0; isNewHere {
		err = checkVacant(&v.facts, t.Others, v.o.URL)
	}
	if err != nil {
		return err
	}
	v.traced = began
	if t.Epoch == 0 || v.owned || hasOwner(v.peers) {
		return nil
	}
	end := metalog.Point{Offset: t.Offset + 1, Epoch: t.Epoch}
	v.catchUp(ctx, func() bool { return v.facts.lacksPoint(end) && v.facts.mayLag(end) })
	if !v.facts.lacksPoint(end) {
		return nil
	}
	// A backup has no epoch checksum, so this cluster's log may grow past it. The finding is stored once a second check has
	// shown that the broker does not merely lag.
	err = v.facts.lacking(end, errWentBack(v.o.URL))
	if v.lacked == end && err != errLagging {
		return v.enter(ctx, roleWentBack)
	}
	v.lacked = end
	return err
}

// checkVacant keeps a cluster out of the tier of another that has one of its topic IDs, because their segments would be mixed in
// one directory. A restored backup and a promoted mirror have the topic IDs of their source.
func checkVacant(f *Facts, others []backup.Metadata, url string) error {
	for _, other := range others {
		if other.History == "" || other.History == f.identity().History {
			continue // it may be an earlier generation of this cluster
		}
		img, err := other.Image("")
		if err != nil {
			continue // like a backup that cannot be decrypted
		}
		for t := range img.Topics() {
			if f.Image.TopicByID(t.ID) != nil {
				return frozen(occupied, "%s is the tier of another cluster that has the topic %q with the same topic ID, "+
					"as after a restore or a mirror; give this cluster its own prefix or folder", url, t.Name)
			}
		}
	}
	return nil
}

// checkUploads finds a return to a snapshot after which the cluster uploaded segments without changing its metadata. The
// tier then has a segment that the catalog lacks.
func (v *verifier) checkUploads(ctx context.Context) error {
	for _, p := range v.peers {
		seg := p.Upload.segment()
		fromEarlierRun := !v.owned && p.generation == v.self.generation && p.Metadata.Epoch != v.facts.Image.Epoch
		if !fromEarlierRun || v.facts.lacks(p) || seg.ID.IsZero() {
			continue
		}
		view, err := v.viewOf(ctx, seg.Partition)
		if err != nil && time.Since(v.began) < catalogPatience {
			return errNoCatalog
		}
		if err != nil || stateIn(view, &seg) != remote.DeleteFinished || startsAfter(view, &seg) {
			continue
		}
		_, err = v.o.Storage.Confirm(ctx, &seg)
		if isOutage(err) {
			return err
		}
		if !errors.Is(err, remote.ErrMissing) {
			return frozen(diverged, "__remote_log_metadata lacks the segment of %v at offset %d that broker %d has uploaded to %s, %s; "+
				"if only that topic has lost records, run gregor tier rebuild", seg.Partition, seg.Start, p.node, v.o.URL, divergedRemedy)
		}
	}
	return nil
}

func (v *verifier) viewOf(ctx context.Context, p remote.Partition) (*catalog.View, error) {
	ctx, cancel := context.WithTimeout(ctx, catalogTimeout)
	defer cancel()
	return v.o.Catalog.Await(ctx, p)
}

// stateIn returns the state of a segment, which is DeleteFinished if the catalog does not list it.
func stateIn(view *catalog.View, seg *remote.Segment) remote.State {
	for other := range view.All() {
		if other.ID == seg.ID {
			return other.State
		}
	}
	return remote.DeleteFinished
}

// startsAfter reports whether the catalog lists later segments than seg, and no others. It is then not from before the upload
// of seg. A rebuild has that result if the records of seg were deleted, but its objects were not.
func startsAfter(view *catalog.View, seg *remote.Segment) bool {
	for first := range view.All() {
		return first.Start > seg.Start
	}
	return false
}

// checkPlace reads some segments of the catalog, and rejects a place that is not the cluster's tier.
func (v *verifier) checkPlace(ctx context.Context, views []*catalog.View) error {
	found := place{
		url: v.o.URL, recorded: len(v.listed.identities) > 0 && hasOwner(v.peers), moved: true,
		expected: v.owned || v.o.Cluster.RemembersTier(v.facts.identity()),
	}
	accepted, count := int64(0), samplesUsual
	for _, p := range v.peers {
		found.newest, accepted = max(found.newest, p.Newest), max(accepted, p.Accepted)
		found.moved = found.moved && p.URL != v.o.URL
	}
	if found.recorded && found.moved {
		count = samplesMoved
	}
	// The objects of a deleted topic may be gone before the catalog says so.
	live := slices.DeleteFunc(slices.Clone(views), func(view *catalog.View) bool { return v.facts.Image.TopicByID(view.Partition().TopicID) == nil })
	found.samples = chooseSamples(live, count, accepted)
	if len(found.samples) == 0 && found.expected && !found.recorded { // nothing else can identify the place
		found.samples = chooseSamples(views, count, accepted)
	}
	err := readSamples(ctx, v.o.Storage, found.samples, !found.recorded && time.Since(v.began) < unverifiedDelay)
	if err != nil {
		return err
	}
	err = found.check(v.own.keyring)
	if err != nil {
		if v.missesDeletedSample(ctx, found.samples) {
			return errNoCatalog
		}
		return err
	}
	v.own.Newest, v.own.Accepted, v.proved = found.newest, accepted, len(found.samples) > 0
	if v.proved {
		v.own.Newest = max(v.own.Newest, found.samples[0].EventTimestamp)
	}
	return nil
}

// missesDeletedSample reports whether the first missing sample is missing because its leader has deleted it meanwhile.
func (v *verifier) missesDeletedSample(ctx context.Context, list []sample) bool {
	i := slices.IndexFunc(list, func(s sample) bool { return errors.Is(s.err, remote.ErrMissing) })
	if i < 0 {
		return false
	}
	view, err := v.viewOf(ctx, list[i].Partition)
	return err == nil && stateIn(view, &list[i].Segment) != remote.CopyFinished
}
