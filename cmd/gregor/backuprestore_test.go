package main

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/backup/archive"
)

func TestRestoreFromPartialBackupExitsWithOne(t *testing.T) {
	t.Setenv("GREGOR_BROKER", gregortest.NewBroker(t).Addr())
	folder, data := t.TempDir(), filepath.Join(t.TempDir(), "data")
	r, err := archive.Open(archive.Options{URL: folder})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	m := &archive.Manifest{ClusterID: "cluster", Time: time.Now(), Brokers: []int32{1}}
	for _, name := range []string{"lacking", "whole"} {
		m.Topics = append(m.Topics, &archive.Topic{Name: name, Configs: map[string]string{}, Partitions: []*archive.Partition{{Replicas: []int32{1}}}})
	}
	m.Gaps = []archive.Gap{{Code: archive.PartitionUnread, Topic: "lacking", What: "its records", Reason: "no leader"}}
	if err := r.Write(t.Context(), m, func(string, int32) []byte { return nil }); err != nil {
		t.Fatal(err)
	}
	f := func(want int, flags ...string) {
		t.Helper()
		got := runCommand(t.Context(), false, "", append([]string{"backup", "restore", folder}, flags...)...)
		if got.code != want || strings.Contains(got.stdout, "lacks its records") != (want == 1) {
			t.Errorf("%v: got %+v, want the exit code %d", flags, got, want)
		}
	}
	f(1, "--data", data)
	mustRun(t, "", "check "+data)
	f(1, "--dry-run")
	f(0, "--dry-run", "--exclude", "lacking")
	f(1, "--topics", "lacking")
	f(0, "--topics", "whole")
}
