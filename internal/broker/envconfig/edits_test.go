package envconfig

import (
	"errors"
	"path"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestEditsOfConfluentsFile(t *testing.T) {
	f := func(inImage bool, file, wantPartitions, wantError string, overrides ...string) {
		t.Helper()
		fs, files := vfs.NewMem(), map[string]string{confluentConfigFile: file}
		if inImage {
			files[imageMarker] = ""
		}
		for name, text := range files {
			if err := errors.Join(vfs.MkdirAll(fs, path.Dir(name), 0o755), vfs.WriteFileAtomic(fs, name, []byte(text))); err != nil {
				t.Fatal(err)
			}
		}
		r, err := Load(config.Input{FS: fs, Overrides: overrides}, []string{"KAFKA_NUM_PARTITIONS=2"}, "")
		if err != nil {
			t.Fatal(err)
		}
		if err := r.Report.Err(); err != nil || wantError != "" {
			if err == nil || wantError == "" || !strings.Contains(err.Error(), wantError) {
				t.Errorf("got error %v, want %q", err, wantError)
			}
		} else if got, _ := r.Broker.Get("num.partitions"); got != wantPartitions {
			t.Errorf("num.partitions is %s, want %s", got, wantPartitions)
		}
	}
	f(true, "", "2", "")
	f(true, "num.partitions=2\n", "2", "")
	f(true, "num.partitions=2\nnum.partitions=9\n", "9", "")
	f(true, "num.partitions=9\n", "4", "", "num.partitions=4")
	f(true, "num.partitions=many\n", "", confluentConfigFile)
	f(false, "num.partitions=9\n", "2", "") // the file belongs to a Kafka on the same host
}
