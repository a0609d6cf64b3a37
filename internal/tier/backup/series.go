package backup

import (
	"bytes"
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
	"time"

	"github.com/gregor-kafka/gregor/internal/human/listsort"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

const (
	formatVersion  = 1
	copiesKept     = 3
	contentSizeMax = 2 << 30
)

// The names of the series. The last two are followed by a number.
const (
	metadataSeries = "metadata"
	groupsSeries   = "groups-"
	logsSeries     = "logs-"
)

// errCorrupt matches the error for a copy whose bytes are not those that were written.
var errCorrupt = errors.New("corrupt")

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
	return v, epochErr == nil && err == nil && v.String() == name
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
}

// A series is the copies of one part of the state.
type series struct {
	objects  *remote.Storage
	prefix   string    // ends with a slash
	versions []version // oldest first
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
	listsort.SortFunc(s.versions, compareVersions)
	return nil
}

// newest returns the zero version if the series is empty.
func (s *series) newest() version {
	if len(s.versions) == 0 {
		return version{}
	}
	return s.versions[len(s.versions)-1]
}

// next stores content after the newest copy.
func (s *series) next(ctx context.Context, epoch int32, content any, now time.Time) error {
	return s.write(ctx, epoch, s.newest().sequence+1, content, now)
}

// write stores a copy and deletes the oldest ones. It does nothing if the newest copy has the same content or a later
// version.
func (s *series) write(ctx context.Context, epoch int32, sequence int64, content any, now time.Time) error {
	text, err := json.Marshal(content)
	if err != nil {
		return err
	}
	v, newest := version{epoch, sequence, digestOf(text)}, s.newest()
	if v.digest == newest.digest || epoch < newest.epoch || epoch == newest.epoch && sequence <= newest.sequence {
		return nil
	}
	var data bytes.Buffer
	compressor, _ := gzip.NewWriterLevel(&data, gzip.BestSpeed) // the level is valid
	if err := errors.Join(json.NewEncoder(compressor).Encode(envelope{formatVersion, now.UnixMilli(), text}), compressor.Close()); err != nil {
		return err
	}
	if err := s.objects.PutState(ctx, s.prefix+v.String(), data.Bytes()); err != nil {
		return err
	}
	s.versions = append(s.versions, v)
	var old []string
	for _, v := range s.versions[:max(len(s.versions)-copiesKept, 0)] {
		old = append(old, s.prefix+v.String())
	}
	if len(old) == 0 {
		return nil
	}
	if err := s.objects.DeleteState(ctx, old...); err != nil {
		return err
	}
	s.versions = s.versions[len(old):]
	return nil
}

// read decodes the newest intact copy into content, and returns the time of that copy, which is zero if there is none.
// It also returns a description of each newer copy that is corrupt.
func (s *series) read(ctx context.Context, content any) (at time.Time, corrupt []string, _ error) {
	for _, v := range slices.Backward(s.versions) {
		name := s.prefix + v.String()
		data, err := s.objects.GetState(ctx, name)
		if err == nil {
			at, err = decode(data, v.digest, content)
		}
		switch {
		case err == nil:
			return at, corrupt, nil
		case !errors.Is(err, errCorrupt) && !errors.As(err, new(*remote.CorruptError)):
			return at, corrupt, fmt.Errorf("cannot read the backup %s: %w", name, err)
		}
		corrupt = append(corrupt, fmt.Sprintf("the backup %s was skipped: %v", name, err))
	}
	return time.Time{}, corrupt, nil
}

func decode(data []byte, digest string, content any) (time.Time, error) {
	var e envelope
	decompressor, err := gzip.NewReader(bytes.NewReader(data))
	if err == nil {
		data, err = io.ReadAll(io.LimitReader(decompressor, contentSizeMax))
	}
	if err == nil {
		err = json.Unmarshal(data, &e)
	}
	switch {
	case err != nil:
		return time.Time{}, fmt.Errorf("%w: %w", errCorrupt, err)
	case e.Version != formatVersion:
		return time.Time{}, fmt.Errorf("it has format version %d, but this release reads only version %d; upgrade gregor", e.Version, formatVersion)
	case digestOf(e.Content) != digest:
		return time.Time{}, fmt.Errorf("%w: its content does not match the digest in its name", errCorrupt)
	}
	return time.UnixMilli(e.TimeMs), json.Unmarshal(e.Content, content)
}
