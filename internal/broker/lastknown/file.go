// Package lastknown keeps what services outside the cluster have last told a node: the addresses of names, the signing
// keys of an identity provider, and that an object store has accepted its settings.
//
// A running node continues with those answers while a service fails, and a restart must not change that. A node without
// an answer cannot tell a failure from a wrong setting, so its startup fails. (docs/decisions/0073)
package lastknown

import (
	"context"
	"encoding/json"
	"log/slog"
	"path/filepath"
	"sync"

	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/vfs"
)

// sizeMax also limits the growth of the file, because a node that cannot read it begins a new one.
const sizeMax = 8 << 20

// A File holds the last answer to each question. It is safe for concurrent use, and only Keep accesses the disk.
type File struct {
	path    string
	changed chan struct{} // has a signal while the disk lacks an answer

	mu      sync.Mutex
	answers map[string]string
}

// Read returns the answers that are stored in a directory. There are none if the file is missing or unreadable.
func Read(fsys vfs.FS, dir string) *File {
	f := &File{path: filepath.Join(dir, checkpoint.LastKnown), changed: make(chan struct{}, 1)}
	text, err := vfs.ReadFile(fsys, f.path, sizeMax)
	if err != nil || json.Unmarshal(text, &f.answers) != nil || f.answers == nil {
		f.answers = map[string]string{}
	}
	return f
}

// Answer returns the last answer to a question, or "".
func (f *File) Answer(question string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.answers[question]
}

// Remember replaces the answer to a question. Neither may hold a secret.
func (f *File) Remember(question, answer string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.answers[question] != answer {
		f.answers[question] = answer
		component.Signal(f.changed)
	}
}

// Keep stores the new answers now, and later ones until the node stops. The node must have locked the directory.
func (f *File) Keep(fsys vfs.FS, logger *slog.Logger, started *component.Stack) {
	storeChanges := func() {
		select {
		case <-f.changed:
			f.store(fsys, logger)
		default:
		}
	}
	storeChanges()
	started.Background("last known answers", func(ctx context.Context) {
		for {
			select {
			case <-f.changed:
				f.store(fsys, logger)
			case <-ctx.Done():
				storeChanges()
				return
			}
		}
	})
}

func (f *File) store(fsys vfs.FS, logger *slog.Logger) {
	f.mu.Lock()
	text, _ := json.MarshalIndent(f.answers, "", "  ") // strings cannot fail
	f.mu.Unlock()
	if err := vfs.WriteFileAtomic(fsys, f.path, append(text, '\n')); err != nil {
		logger.Warn("cannot store the answers of outside services, so the next startup may depend on them",
			"file", f.path, "err", err)
	}
}
