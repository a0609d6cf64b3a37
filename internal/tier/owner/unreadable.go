package owner

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/tier/backup"
)

// An unreadable is a state object of another process that a working store does not return, as in an archive storage class.
type unreadable struct {
	modified, since time.Time
	logged          bool
}

// tolerate takes the result of reading a state object. It returns nil in place of an error once the object has stayed
// unchanged and unreadable for Silence while the store served other reads. The caller then treats the object as corrupt.
func (v *verifier) tolerate(ctx context.Context, name string, modified time.Time, err error) error {
	if ignoreMissing(err) == nil {
		delete(v.unreadable, name)
		return err
	}
	_, ownErr := v.bucket.presence(ctx, v.self)
	if ignoreMissing(ownErr) != nil {
		delete(v.unreadable, name)
		return err
	}
	u := v.unreadable[name]
	if u == nil || !u.modified.Equal(modified) {
		u = &unreadable{modified: modified, since: time.Now()}
		v.unreadable[name] = u
	}
	if time.Since(u.since) < Silence {
		return err
	}
	if !u.logged {
		u.logged = true
		v.o.Logger.Warn("verifying the tier without an unreadable state object; check its storage class and permissions", "store", v.o.URL, "err", err)
	}
	return nil
}

// findTraces calls backup.FindTraces, and skips the backups of other clusters that stay unreadable.
func (v *verifier) findTraces(ctx context.Context) (backup.Traces, error) {
	return backup.FindTraces(ctx, v.o.Storage, v.generations, func(s backup.Source, err error) error {
		return v.tolerate(ctx, s.Generation.String(), time.Time{}, err)
	})
}
