package tiering

import (
	"context"
	"errors"
	"io"

	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	storeconnect "github.com/gregor-kafka/gregor/internal/storage/objectstore/connect"
)

// ConnectReadOnly is Connect for a read-only broker. It does not probe the store, because a probe writes, and the store of
// the Tier rejects every change. RunGate, StartManager and StartBackup then do nothing.
func ConnectReadOnly(c *config.Broker, env hostenv.Env, started *component.Stack) (_ *Tier, err error) {
	t, store := c.Tier(), env.TierStore
	if t == nil {
		return nil, nil
	}
	if store == nil {
		if store, err = storeconnect.Open(t, storeconnect.Env{FS: env.TierFileSystem(), Dial: env.Network.Dial, ReadFile: env.ReadFile}); err != nil {
			return nil, err
		}
		started.OnStop("object store", func(context.Context) error {
			objectstore.Close(store)
			return nil
		})
	}
	return &Tier{url: t.URL, objects: readOnlyStore{store}, readOnly: true}, nil
}

var errReadOnly = errors.New("a read-only broker does not change the object store")

type readOnlyStore struct{ objectstore.Store }

func (readOnlyStore) Put(context.Context, string, io.ReaderAt, int64) error { return errReadOnly }
func (readOnlyStore) Delete(context.Context, ...string) error               { return errReadOnly }
