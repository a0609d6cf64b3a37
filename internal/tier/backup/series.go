package backup

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

const (
	formatVersion  = 1
	copiesKept     = 3
	contentSizeMax = 2 << 30

	// overtakeAfter is how long a copy can be ahead of a broker whose metadata is current.
	overtakeAfter = 15 * time.Second
)

// The names of the series. All but the first two are followed by a number.
const (
	metadataSeries = "metadata"
	schemasSeries  = "schemas"
	groupsSeries   = "groups-"
	logsSeries     = "logs-"
	settingsSeries = "settings-"
)

// errCorrupt matches the error for a copy whose bytes are not those that were written.
var errCorrupt = errors.New("corrupt")

// errSuperseded means that a copy was not stored, because the series has a later one.
var errSuperseded = errors.New("the tier has a copy from a later epoch or offset; " +
	"the backup resumes when this broker's metadata is current")

// isUnreadable reports whether an error is a property of a copy, and not of the store.
func isUnreadable(err error) bool {
	if errors.Is(err, errCorrupt) || errors.Is(err, remote.ErrNoKey) {
		return true
	}
	// A missing object may be a failure of the store, after which a reader must not use an older copy.
	_, isCorrupt := errors.AsType[*remote.CorruptError](err)
	return isCorrupt && !errors.Is(err, remote.ErrMissing)
}

// An origin is the position of a copy's content in the history of its cluster.
type origin struct {
	Epoch    int32 `json:"epoch"`
	Sequence int64 `json:"sequence"`
}

func (o origin) before(other origin) bool {
	if o.Epoch != other.Epoch {
		return o.Epoch < other.Epoch
	}
	return o.Sequence < other.Sequence
}

// A version identifies one copy of a series.
type version struct {
	epoch    int32
	sequence int64
	digest   string
}

func (v version) String() string { return fmt.Sprintf("%010d-%019d-%s", v.epoch, v.sequence, v.digest) }

func parseVersion(name string) (v version, ok bool) {
	parts := strings.Split(name, "-")
	if len(parts) != 3 {
		return v, false
	}
	epoch, epochErr := strconv.ParseInt(parts[0], 10, 32)
	sequence, err := strconv.ParseInt(parts[1], 10, 64)
	v = version{int32(epoch), sequence, parts[2]}
	hasNumbers := epochErr == nil && err == nil
	// A copy is read and deleted by the name of its version, so no other spelling counts.
	return v, hasNumbers && v.String() == name
}

func compareVersions(a, b version) int { return strings.Compare(a.String(), b.String()) }

func digestOf(content []byte) string {
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:12])
}

// An envelope is the JSON of an object.
type envelope struct {
	Version int             `json:"version"`
	TimeMs  int64           `json:"timeMs"`
	Content json.RawMessage `json:"content"`
	Origin  *origin         `json:"origin,omitempty"` // nil in the copies of earlier releases, whose names have it
}

// A series is the copies of one part of the state.
type series struct {
	objects  *remote.Storage
	prefix   string    // ends with a slash
	versions []version // oldest first

	// Only writers use the following fields.
	listed  bool // versions and head are believed to match the store
	head    head
	current func() bool // Options.Current; nil never overtakes a copy
}

// A head is what a writer knows of the newest copy.
type head struct {
	version
	origin     origin
	intact     bool
	aheadSince time.Time // since when it has been ahead of the writer's current metadata
}

// successor returns the version of a copy that follows h. Its epoch and sequence are those of at, unless that name
// would not sort last.
func (h *head) successor(at origin, digest string) version {
	switch {
	case at.Epoch > h.origin.Epoch:
		return version{h.epoch + at.Epoch - h.origin.Epoch, at.Sequence, digest}
	case at.before(h.origin): // the epochs have gone back; see mayOvertake
		return version{h.epoch + 1, at.Sequence, digest}
	}
	return version{h.epoch, h.sequence + max(at.Sequence-h.origin.Sequence, 1), digest}
}

// list reads the versions from the store.
func (s *series) list(ctx context.Context) error {
	names, err := s.objects.ListState(ctx, s.prefix)
	if err != nil {
		return err
	}
	s.versions = nil
	for _, name := range names {
		if v, ok := parseVersion(strings.TrimPrefix(name, s.prefix)); ok {
			s.versions = append(s.versions, v)
		}
	}
	slices.SortFunc(s.versions, compareVersions)
	return nil
}

// newest returns the zero version if the series is empty.
func (s *series) newest() version {
	if len(s.versions) == 0 {
		return version{}
	}
	return s.versions[len(s.versions)-1]
}

// refresh lists the series and reads its newest copy, unless they are known.
func (s *series) refresh(ctx context.Context) error {
	if s.listed {
		return nil
	}
	if err := s.list(ctx); err != nil {
		return err
	}
	switch v := s.newest(); v {
	case s.head.version:
	case version{}:
		s.head = head{}
	default:
		e, err := s.get(ctx, v)
		if err != nil && !isUnreadable(err) {
			return err
		}
		// An unreadable copy stays the head, because the next name must sort after it.
		s.head = head{version: v, origin: *cmp.Or(e.Origin, &origin{v.epoch, v.sequence}), intact: err == nil}
	}
	s.listed = true
	return nil
}

// has reports whether the newest copy is known to be readable and to have the digest.
func (s *series) has(digest string) bool { return s.listed && s.head.intact && s.head.digest == digest }

// next stores content after the newest copy.
func (s *series) next(ctx context.Context, epoch int32, content any, now time.Time) error {
	if err := s.refresh(ctx); err != nil {
		return err
	}
	return s.write(ctx, origin{epoch, s.head.origin.Sequence + 1}, content, now)
}

// mayOvertake records that the newest copy is ahead of the writer, and reports whether lag no longer explains that.
func (s *series) mayOvertake() bool {
	if s.current == nil || !s.current() {
		s.head.aheadSince = time.Time{}
		return false
	}
	if s.head.aheadSince.IsZero() {
		s.head.aheadSince = time.Now()
	}
	return time.Since(s.head.aheadSince) >= overtakeAfter
}

// compressors holds gzip writers for reuse, because each has more than 1 MB of tables and most copies are small.
var compressors = sync.Pool{New: func() any {
	w, _ := gzip.NewWriterLevel(io.Discard, gzip.BestSpeed) // the level is valid
	return w
}}

// write stores a copy and deletes the oldest ones. It does nothing if the newest copy has the same content, and returns
// errSuperseded if that copy is later. The caller must have called refresh.
func (s *series) write(ctx context.Context, at origin, content any, now time.Time) error {
	text, err := json.Marshal(content)
	if err != nil {
		return err
	}
	v := s.head.successor(at, digestOf(text))
	if s.has(v.digest) {
		return nil
	}
	s.listed = false // after a failure the copy may exist
	if at.before(s.head.origin) && !s.mayOvertake() {
		return errSuperseded
	}
	data, err := encode(envelope{Version: formatVersion, TimeMs: now.UnixMilli(), Content: text, Origin: &at})
	if err != nil {
		return err
	}
	if err := s.objects.PutState(ctx, s.prefix+v.String(), data); err != nil {
		return err
	}
	s.versions = append(s.versions, v)
	s.head = head{version: v, origin: at, intact: true}
	s.listed = true
	return s.deleteOldest(ctx)
}

// deleteOldest deletes all copies but the newest copiesKept. The caller must have just stored the head, because the
// other copies that stay may be unreadable.
func (s *series) deleteOldest(ctx context.Context) error {
	count := len(s.versions) - copiesKept
	if count <= 0 {
		return nil
	}
	if invariant.Enabled() {
		invariant.Assert(s.checkKeepsHead(count))
	}
	var names []string
	for _, v := range s.versions[:count] {
		names = append(names, s.prefix+v.String())
	}
	if err := s.objects.DeleteState(ctx, names...); err != nil {
		return err // the versions stay in the list, so the next write deletes them
	}
	s.versions = s.versions[count:]
	return nil
}

// checkKeepsHead checks that a readable copy remains after the deletion of the count oldest ones.
func (s *series) checkKeepsHead(count int) error {
	switch {
	case !s.head.intact || s.newest() != s.head.version:
		return fmt.Errorf("copies of %s would be deleted, but the newest one is not known to be readable", s.prefix)
	case slices.Contains(s.versions[:count], s.head.version):
		return fmt.Errorf("the newest copy %s%v would be deleted", s.prefix, s.head.version)
	}
	return nil
}

// get reads one copy. It reads an unreadable one twice, because the bytes may have changed in transit.
func (s *series) get(ctx context.Context, v version) (e envelope, err error) {
	for range 2 {
		var data []byte
		data, err = s.objects.GetState(ctx, s.prefix+v.String())
		if err == nil {
			e, err = decode(data, v.digest)
		}
		if !isUnreadable(err) {
			break
		}
	}
	return e, err
}

// read decodes the newest readable copy into content, and returns the time of that copy, which is zero if there is
// none. It also returns the error of each newer copy. A listed copy that is missing is a failure, unless a writer has
// replaced it.
func (s *series) read(ctx context.Context, content any) (at time.Time, skipped []error, _ error) {
	newest := s.newest()
	for _, v := range slices.Backward(s.versions) {
		name := s.prefix + v.String()
		e, err := s.get(ctx, v)
		if err == nil {
			err = json.Unmarshal(e.Content, content)
		}
		if errors.Is(err, remote.ErrMissing) {
			listErr := s.list(ctx)
			if listErr == nil && compareVersions(s.newest(), newest) > 0 {
				return s.read(ctx, content)
			}
		}
		switch {
		case err == nil:
			return time.UnixMilli(e.TimeMs), skipped, nil
		case !isUnreadable(err):
			return at, nil, fmt.Errorf("cannot read the backup %s: %w", name, err)
		}
		skipped = append(skipped, fmt.Errorf("the backup %s was skipped: %w", name, err))
	}
	return at, skipped, nil
}

func encode(e envelope) ([]byte, error) {
	var data bytes.Buffer
	compressor := compressors.Get().(*gzip.Writer)
	defer compressors.Put(compressor)
	compressor.Reset(&data)
	err := json.NewEncoder(compressor).Encode(e)
	err = errors.Join(err, compressor.Close())
	return data.Bytes(), err
}

func decode(data []byte, digest string) (e envelope, _ error) {
	decompressor, err := gzip.NewReader(bytes.NewReader(data))
	if err == nil {
		data, err = io.ReadAll(io.LimitReader(decompressor, contentSizeMax))
	}
	if err == nil {
		err = json.Unmarshal(data, &e)
	}
	switch {
	case err != nil:
		return envelope{}, fmt.Errorf("%w: %w", errCorrupt, err)
	case e.Version != formatVersion:
		// This is not errCorrupt, so that a reader does not skip the copy, and a writer does not replace it.
		return envelope{}, fmt.Errorf("it has format version %d, but this release reads only version %d; "+
			"upgrade gregor", e.Version, formatVersion)
	case digestOf(e.Content) != digest:
		return envelope{}, fmt.Errorf("%w: its content does not match the digest in its name", errCorrupt)
	}
	return e, nil
}
