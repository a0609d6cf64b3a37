package connect

import (
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

// The checks use roundTrip, which is Probe without its timeout, because they run on the real clock.
func TestWrongSettings(t *testing.T) {
	t.Setenv("AWS_CA_BUNDLE", "")
	backend, fsys := s3mem.New(), vfs.NewMem()
	server := httptest.NewUnstartedServer(gofakes3.New(backend).Server())
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if err := errors.Join(backend.CreateBucket("logs"), vfs.WriteFileAtomic(fsys, "/ca", ca)); err != nil {
		t.Fatal(err)
	}
	env := Env{FS: fsys, Dial: new(net.Dialer).DialContext, ReadFile: func(path string) ([]byte, error) { return vfs.ReadFile(fsys, path, 1<<20) }}
	for url, want := range map[string]string{
		"file:///new/tier":                         "",
		"file:///ca/tier":                          "gregor.tier: put gregor-probe-1",
		"s3://logs/p?ca-file=/ca":                  "",
		"s3://typo/p?ca-file=/ca":                  "gregor.tier: get s3://typo/p/gregor-probe-1: NoSuchBucket",
		"s3://logs/p":                              "rsm.config.storage.s3.endpoint.url: put s3://logs/p/gregor-probe-1: tls: failed to verify",
		"s3://logs/p?ca-file=/ca&region=eu-west-1": "",
	} {
		c, _, err := config.Parse(nil, "", []string{
			"gregor.tier=" + url, "rsm.config.storage.s3.endpoint.url=" + server.URL,
			"rsm.config.storage.aws.access.key.id=id", "rsm.config.storage.aws.secret.access.key=secret",
		})
		if err != nil {
			t.Fatal(err)
		}
		store, err := Open(c.Tier(), env)
		if err != nil {
			t.Fatal(err)
		}
		err = Blame(c.Tier(), roundTrip(t.Context(), store, c.Tier().Prefix+"gregor-probe-1"))
		if _, wrong := errors.AsType[*SettingError](err); want == "" && err != nil || want != "" && (!wrong || !strings.HasPrefix(err.Error(), want)) {
			t.Errorf("%s: got %v, want %q", url, err, want)
		}
		objectstore.Close(store)
	}
}

func TestUnavailableStoreIsNoWrongSetting(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store, tier := storetest.New(), &config.Tier{Key: config.TierKey}
		if err := Probe(t.Context(), store, tier, "1"); err != nil || len(store.Keys("")) > 0 {
			t.Errorf("got %v, and the objects %q", err, store.Keys(""))
		}
		for _, fault := range []func(){store.Down, store.Hang} {
			fault()
			began := time.Now()
			err := Probe(t.Context(), store, tier, "1")
			if _, wrong := errors.AsType[*SettingError](err); err == nil || wrong || time.Since(began) > ProbeTimeout {
				t.Errorf("got %v after %v", err, time.Since(began))
			}
		}
	})
}
