package dump

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

// Remote is Files for the remote segments that args select; see files.SelectRemote. The key of an object selects only
// the files in that object. JSON output has the records that overlapping segments share only once.
func Remote(ctx context.Context, w io.Writer, storage *remote.Storage, args []string, o Options) error {
	list, err := files.SelectRemote(ctx, storage, args, func(objectstore.Object) {})
	if err != nil {
		return err
	}
	d := &dumper{ctx: ctx, o: o, out: &output{w: w}}
	for _, partition := range files.ByPartition(list) {
		var printed catalog.LogEpochs // of the segment that reaches furthest
		for _, l := range partition {
			if err := d.remoteSegment(storage, l, args, &printed); err != nil {
				return d.finish(err)
			}
		}
	}
	return d.finish(nil)
}

// remoteFiles is the remote segment that is being printed.
type remoteFiles struct {
	*files.Remote
	outcomes []remote.Outcome
	reopen   func() (*files.Remote, error) // for a second reader, which does not report corruption
}

func (d *dumper) remoteSegment(storage *remote.Storage, l remote.Listed, args []string, printed *catalog.LogEpochs) error {
	named := slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return !strings.Contains(arg, l.Segment.ID.String()) })
	if !l.Committed() && len(named) == 0 && !d.o.JSON {
		d.out.printf("Skipping %s: the upload or deletion is not finished.\n", l.Objects[0].Key)
	}
	if !l.Committed() && len(named) == 0 {
		return nil
	}
	seg, outcomes, err := storage.Describe(d.ctx, l)
	if _, corrupt := errors.AsType[*remote.CorruptError](err); corrupt {
		d.warn(err)
		return nil
	} else if err != nil {
		return err
	}
	r, err := files.OpenRemote(d.ctx, storage, seg, func(e *remote.CorruptError) { d.warn(e) })
	if err != nil {
		return err
	}
	d.dropLookahead()
	d.o.FS, d.remote = r, &remoteFiles{r, outcomes, func() (*files.Remote, error) {
		return files.OpenRemote(d.ctx, storage, seg, func(*remote.CorruptError) {})
	}}
	// An argument that ends like a key selects one object. Any other selects the whole segment.
	keys := slices.DeleteFunc(named, func(arg string) bool { return filepath.Ext(arg) == "" })
	wanted := func(object string) bool {
		return slices.ContainsFunc(keys, func(key string) bool { return filepath.Ext(key) == filepath.Ext(object) })
	}
	if !d.o.JSON {
		if err := d.describe(storage, &seg, outcomes); err != nil {
			return err
		}
	}
	for _, kind := range files.IndexKinds() {
		if !wanted(storage.IndexObject(&seg, kind)) && (len(keys) > 0 || d.o.JSON) {
			continue
		}
		size, err := r.AddIndex(kind)
		if size > 0 {
			err = d.file(r.IndexPath(kind), r.Dir, 0)
		}
		if err != nil {
			return err
		}
	}
	if len(keys) > 0 && !wanted(storage.Object(&seg)) {
		return nil
	}
	from := printed.SharedEnd(&seg) + 1
	if seg.End >= printed.End {
		*printed = catalog.LogEpochs{Epochs: seg.Epochs, End: seg.End + 1}
	}
	before := d.corrupt
	err = d.file(r.Log, r.Dir, from)
	if len(r.Mismatches) > 0 && d.corrupt == before { // a batch's checksum does not cover its offset and leader epoch
		d.warn(r.Mismatches[0])
	}
	return err
}

// describe prints the metadata of a remote segment.
func (d *dumper) describe(storage *remote.Storage, seg *remote.Segment, outcomes []remote.Outcome) error {
	format, err := storage.Format(d.ctx, seg)
	if err != nil {
		return err
	}
	var epochs []string
	for _, e := range seg.Epochs {
		epochs = append(epochs, fmt.Sprintf("%d=%d", e.Epoch, e.StartOffset))
	}
	d.out.printf("Remote segment: %s partition: %s topicId: %s startOffset: %d endOffset: %d maxTimestamp: %d leaderEpochs: {%s} "+
		"size: %d storedSize: %d compressed: %t encrypted: %t checksums: %t\n", seg.ID, seg.Partition, seg.TopicID, seg.Start, seg.End,
		seg.MaxTimestamp, strings.Join(epochs, ", "), seg.Size, format.StoredSize, format.Compressed, format.Encrypted, format.Checksums)
	for _, o := range outcomes {
		d.out.printf("Open transaction: producerId: %d firstOffset: %d lastOffset: %d aborted: %t\n", o.ProducerID, o.FirstOffset, o.LastOffset, o.Aborted)
	}
	return nil
}

// name returns what the output calls a file: its path, or the key of its remote object.
func (d *dumper) name(path string) string {
	if d.remote == nil {
		return path
	}
	object := d.remote.Object(path)
	if filepath.Ext(object) == filepath.Ext(path) {
		return object
	}
	return object + " (" + filepath.Base(path) + ")"
}
