package broker

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/api"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// ReadOnly makes a standalone broker reject records and administrative changes. The broker then runs no retention,
// compaction or scrub, ends no transaction, and changes nothing in its tier. It still writes to Env.FS, so package
// readonly gives it an overlay.
type ReadOnly struct {
	Problems []problem.Problem // what the directories lack; the health of the broker includes them
}

func (b *Broker) isReadOnly() bool { return b.process.ReadOnly != nil }

// rejectChanges makes the API reject changes, including the commands that arrive in tagged fields.
func (b *Broker) rejectChanges(d *api.Deps) {
	const reason = "this broker is read-only (gregor serve --read-only)"
	d.ReadOnly = true
	d.Mirrors = func(ctx context.Context, r mirroring.Request) mirroring.Response {
		if !r.Action.Reads() {
			return mirroring.Response{Error: reason}
		}
		return b.mirrors.Serve(ctx, r)
	}
	d.RebuildTier = func(context.Context, extension.RebuildOrder) extension.RebuildReport {
		return extension.RebuildReport{Finished: true, Error: reason}
	}
}
