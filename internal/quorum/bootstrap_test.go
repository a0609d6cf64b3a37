package quorum

import (
	"log/slog"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/testkit/metatest"
	"github.com/gregor-kafka/gregor/internal/testkit/planted"
	"github.com/gregor-kafka/gregor/vfs"
)

// Bootstrap records that enable eligible leader replicas get the cluster's min.insync.replicas, unless they set it themselves.
func TestFormattedClusterGetsMinISR(t *testing.T) {
	minISR := func(value string) metadata.Record {
		return &metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, Name: "min.insync.replicas", Value: &value}
	}
	f := func(want string, formatted ...metadata.Record) {
		t.Helper()
		fsys, records := vfs.NewMem(), append(DefaultRecords(), formatted...)
		b, err := metalog.BootstrapCheckpoint(records, nil, 1)
		if err != nil {
			t.Fatal(err)
		}
		if err := vfs.MkdirAll(fsys, "/data", 0o755); err != nil {
			t.Fatal(err)
		}
		metatest.OverwriteFile(t, fsys, filepath.Join("/data", checkpoint.BootstrapSnapshot), b)
		q, err := Open(Options{FS: fsys, Dir: "/data", NodeID: 1, ClusterID: "c", Logger: slog.New(slog.DiscardHandler), WithELR: []metadata.Record{minISR("2")}})
		if err != nil {
			t.Fatal(err)
		}
		defer q.Close()
		if got := q.Image().Configs(metadata.ConfigResource{Type: metadata.ResourceBroker})["min.insync.replicas"]; got != want {
			t.Errorf("formatted with %d more records: got %q, want %q", len(formatted), got, want)
		}
	}
	elr := &metadata.FeatureLevelRecord{Name: metadata.ELRVersion, FeatureLevel: 1}
	f("")
	f("2", elr)
	f("3", elr, minISR("3"))
}

func TestPlantedBootstrapFaults(t *testing.T) {
	planted.Find(t, []planted.Fault{
		{Name: "formatted without min.insync.replicas", Changes: [][3]string{{"bootstrap.go", "slices.Concat(records, q.opts.WithELR)", "slices.Clone(records)"}}},
	}, regexp.MustCompile(`--- FAIL: \w+`), "-test.run=^TestFormattedClusterGetsMinISR")
}
