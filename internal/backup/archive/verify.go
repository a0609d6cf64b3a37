package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
)

const concurrentReads = 4

// A Verification is the result of Verify.
type Verification struct {
	Backups  []Checked `json:"backups"`
	Objects  int       `json:"objects"` // the data objects that were read
	Bytes    int64     `json:"bytes"`
	Problems []Problem `json:"problems"`
	Warnings []string  `json:"warnings,omitempty"`
}

// Checked is one backup of a Verification.
type Checked struct {
	ID         string `json:"id"`
	Restorable bool   `json:"restorable"` // its manifest and all of its data objects are intact
	Gaps       []Gap  `json:"gaps,omitempty"`
}

// A Problem is an object that is missing, corrupt or archived.
type Problem struct {
	Object  string   `json:"object"`
	Problem string   `json:"problem"`
	Backups []string `json:"backups"` // that use the object
}

// A verifier reads each object once.
type verifier struct {
	r      *Repository
	result Verification
	seen   map[Object]error
}

// Verify reads every object of a backup, or of all finished ones if id is empty. Missing and corrupt objects are in the
// result. The error is for anything that prevents the check, such as a failure of the store or a missing key.
func (r *Repository) Verify(ctx context.Context, id string, progress func(objects int, bytes int64)) (*Verification, error) {
	list, named, err := r.find(ctx, id)
	if err != nil {
		return nil, err
	}
	if named != nil {
		list = []*Entry{named}
	}
	v := &verifier{r: r, result: Verification{Problems: []Problem{}}, seen: map[Object]error{}}
	for _, e := range list {
		if err := v.check(ctx, e, progress); err != nil {
			return nil, err
		}
		v.result.Warnings = append(v.result.Warnings, e.Warnings...)
	}
	if err := v.warnOfArchived(ctx); err != nil {
		return nil, err
	}
	return &v.result, nil
}

// warnOfArchived names the data objects that could be read although they are in an archive storage class.
func (v *verifier) warnOfArchived(ctx context.Context) error {
	intact := map[string]bool{}
	for o, err := range v.seen {
		intact[o.Key] = err == nil
	}
	return v.r.list(ctx, dataDir, func(o objectstore.Object) error {
		if o.Archived && intact[o.Key] {
			v.result.Warnings = append(v.result.Warnings, fmt.Sprintf("%s is in an archive storage class, so it may be readable only for now", o.Key))
		}
		return nil
	})
}

func (v *verifier) check(ctx context.Context, e *Entry, progress func(int, int64)) error {
	summaryErr := v.r.getDocument(ctx, keyOf(e.ID, summarySuffix), new(Summary))
	if e.State != Unreadable {
		summaryErr = e.err
	}
	m, manifestErr := v.r.Load(ctx, e.ID)
	checked := Checked{ID: e.ID, Restorable: manifestErr == nil}
	err := cmp.Or(v.record(e.ID, summaryErr), v.record(e.ID, manifestErr))
	if err == nil && m != nil {
		checked.Gaps = m.Gaps
		v.readAll(ctx, m, progress)
		for o := range m.objects {
			checked.Restorable, err = checked.Restorable && v.seen[*o] == nil, cmp.Or(err, v.record(e.ID, v.seen[*o]))
		}
	}
	v.result.Backups = append(v.result.Backups, checked)
	return cmp.Or(ctx.Err(), err)
}

// readAll reads the objects of m that are not in v.seen. It stops early if the store fails.
func (v *verifier) readAll(ctx context.Context, m *Manifest, progress func(int, int64)) {
	var list []*Object
	for o := range m.objects {
		_, done := v.seen[*o]
		if !done {
			list = append(list, o)
		}
	}
	var mu sync.Mutex
	var running sync.WaitGroup
	for range concurrentReads {
		running.Go(func() {
			buffer := v.r.memory.get()
			defer v.r.memory.put(buffer)
			mu.Lock()
			defer mu.Unlock()
			for len(list) > 0 {
				o := list[0]
				list = list[1:]
				mu.Unlock()
				_, err := v.r.read(ctx, o, buffer)
				mu.Lock()
				v.seen[*o], v.result.Objects, v.result.Bytes = err, v.result.Objects+1, v.result.Bytes+o.Size
				if err != nil && !IsLost(err) {
					list = nil
				}
				if progress != nil {
					progress(v.result.Objects, v.result.Bytes)
				}
			}
		})
	}
	running.Wait()
}

// IsLost reports whether an error means that an object is missing, corrupt or archived, and not that the store has failed.
func IsLost(err error) bool {
	return errors.Is(err, ErrCorrupt) || errors.Is(err, ErrMissing) || errors.Is(err, objectstore.ErrArchived)
}

// record adds a missing or corrupt object to the result, and returns any other error.
func (v *verifier) record(id string, err error) error {
	found, ok := errors.AsType[*ObjectError](err)
	if !ok || !IsLost(err) {
		return err
	}
	i := slices.IndexFunc(v.result.Problems, func(p Problem) bool { return p.Object == found.Object })
	if i < 0 {
		i, v.result.Problems = len(v.result.Problems), append(v.result.Problems, Problem{Object: found.Object, Problem: found.Err.Error()})
	}
	v.result.Problems[i].Backups = append(v.result.Problems[i].Backups, id)
	return nil
}
