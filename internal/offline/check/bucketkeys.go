package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
)

// concurrentKeyReads limits the requests of Keys.
const concurrentKeyReads = 32

// A KeyUse counts the objects that need one key pair.
type KeyUse struct {
	ID         string `json:"id"` // empty for plain text
	Segments   int    `json:"segments"`
	Backups    int    `json:"backups"`    // copies of parts of a backup
	Configured bool   `json:"configured"` // a private key with this ID was given
	Active     bool   `json:"active"`     // the configuration encrypts new objects with it
}

// Keys returns the key pairs that are configured or that objects in a bucket need, sorted by ID. It reads each manifest
// and the start of each backup, and needs no key. It fails if the key of any object stays unknown.
func Keys(ctx context.Context, storage *remote.Storage) ([]KeyUse, error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	uses := map[string]KeyUse{}
	slots := make(chan struct{}, concurrentKeyReads)
	active, configured := storage.Fingerprints()
	for id := range configured {
		uses[id] = KeyUse{ID: id, Configured: storage.CanDecrypt(id), Active: id == active}
	}
	var mu sync.Mutex
	var running sync.WaitGroup
	count := func(add KeyUse, read func() (string, error)) {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			id, err := read()
			if err != nil {
				stop(fmt.Errorf(
					"cannot tell which key an object needs: %w; repeat the command, or run gregor tier check", err))
				return
			}
			mu.Lock()
			defer mu.Unlock()
			use := uses[id]
			use.ID = id
			use.Segments += add.Segments
			use.Backups += add.Backups
			uses[id] = use
		})
	}
	names, err := storage.ListState(ctx, "")
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if backup.IsCopy(name) {
			count(KeyUse{Backups: 1}, func() (string, error) { return storage.StateKeyID(ctx, name) })
		}
	}
	err = storage.List(ctx, func(l remote.Listed) error {
		if l.Committed() {
			count(KeyUse{Segments: 1}, func() (string, error) { return storage.SegmentKeyID(ctx, &l.Segment) })
		}
		return ctx.Err()
	})
	running.Wait()
	list := slices.SortedFunc(maps.Values(uses), func(a, b KeyUse) int { return cmp.Compare(a.ID, b.ID) })
	if err == nil && !slices.ContainsFunc(list, func(use KeyUse) bool { return use.Segments+use.Backups > 0 }) {
		err = errors.New("the tier has neither a backup nor a segment; check the bucket and the prefix")
	}
	return list, cmp.Or(context.Cause(ctx), err)
}
