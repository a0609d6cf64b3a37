package dump

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/offline/schema"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestSecrets(t *testing.T) {
	const secret, inBase64 = "xxxxxxxxx", "eHh4eHh4" // the base64 form is the same at any alignment
	const segment = "/00000000000000000000.log"
	shown := func(path string, value []byte, o Options) bool {
		o.FS = vfs.NewMem()
		batch, out := logtest.Batch(t, record.BuilderOptions{}, record.Record{Value: value}), new(strings.Builder)
		err := errors.Join(vfs.MkdirAll(o.FS, filepath.Dir(path), 0o755), vfs.WriteFileAtomic(o.FS, path, batch), Files(t.Context(), out, []string{path}, o))
		if err != nil && !errors.Is(err, ErrDamaged) {
			t.Fatal(err)
		}
		return strings.Contains(out.String(), secret) || strings.Contains(out.String(), inBase64)
	}
	f := func(path string, value []byte, want bool, forms ...Options) {
		t.Helper()
		for _, o := range forms {
			without := shown(path, value, o)
			o.Secrets = true
			if without != want || !shown(path, value, o) {
				t.Errorf("%s, %q, %+v: shown without Secrets: %t", path, value, o, without)
			}
		}
	}
	set := func(key string) []byte {
		return metadata.Append(nil, &metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, Name: key, Value: new(secret)}, 0)
	}
	user := metadata.Append(nil, &metadata.UserScramCredentialRecord{Salt: []byte(secret), StoredKey: []byte(secret), ServerKey: []byte(secret)}, 0)
	forms := []Options{{JSON: true}, {PrintDataLog: true}, {PrintDataLog: true, Decoder: schema.OffsetsDecoder}, {JSON: true, Decoder: schema.ClusterMetadataDecoder}}
	for _, path := range []string{"__cluster_metadata-0" + segment, "copy" + segment, "data-1/bootstrap.checkpoint"} {
		for _, value := range [][]byte{user, set("ssl.key.password"), set("listener.name.a.plain.sasl.jaas.config"), set("of.a.plugin")} {
			f(path, value, false, forms...)
		}
		f(path, set("ssl.keystore.location"), true, forms...)
	}
	f("__cluster_metadata-0"+segment, user[:len(user)-1], false, forms...)
	f("__cluster_metadata-0"+segment+".deleted", user, false, forms[0])
	f("orders-0"+segment, user, true, forms[:2]...)
}
