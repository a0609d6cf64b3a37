package check

import (
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/internal/testkit/offlinetest"
	"github.com/gregor-kafka/gregor/vfs"
)

func mustCheck(t testing.TB, fsys vfs.FS, dirs ...string) *Report {
	t.Helper()
	r, err := Dirs(t.Context(), dirs, Options{FS: fsys, Workers: 2})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestCheckFindsNothingInCleanDirectories(t *testing.T) {
	for set, dirs := range offlinetest.CleanDirs {
		t.Run(set, func(t *testing.T) {
			fsys, _ := offlinetest.Unpack(t, set)
			for _, dir := range dirs {
				r := mustCheck(t, fsys, dir)
				for _, f := range r.Findings {
					if f.Severity == Damage || strings.Contains(f.Message, "the log ends at") {
						t.Errorf("%v", f)
					}
				}
				if r.Partitions == 0 || r.Bytes == 0 {
					t.Errorf("%s: %d partitions, %d bytes", dir, r.Partitions, r.Bytes)
				}
			}
		})
	}
}

// A broker that clears the leader epochs still writes the file's header, so a zero-length file is corrupt. This holds
// even if the batches with epochs are followed by messages without them.
func TestCheckFindsBlankEpochs(t *testing.T) {
	for content, want := range map[string]string{"": "empty, although the log has batches with leader epochs", "0\n0\n": ""} {
		fsys, mem := offlinetest.Unpack(t, "kafka-4.4.0-old-formats")
		file := "data/k1.1.1.down-lz4-0/leader-epoch-checkpoint"
		if err := vfs.WriteFileAtomic(mem, file, []byte(content)); err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, f := range mustCheck(t, fsys, "data").Findings {
			if f.File == file {
				got += f.Message
			}
		}
		if got != want {
			t.Errorf("%q: %q, want %q", content, got, want)
		}
	}
}

// A leader epoch that begins past the end of a log is reported even if the log is empty, because startup takes it as a
// sign of lost records.
func TestCheckFindsEpochsPastAnEmptyLog(t *testing.T) {
	fsys, mem := offlinetest.Unpack(t, "kafka-4.4.0-crash")
	const file = "data/__consumer_offsets-3/leader-epoch-checkpoint"
	if err := vfs.WriteFileAtomic(mem, file, []byte("0\n1\n0 52\n")); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range mustCheck(t, fsys, "data").Findings {
		if f.File == file {
			got = append(got, f.String())
		}
	}
	if want := "note: " + file + " (offset 52): epoch 0 begins at offset 52, but the log ends at 0; the end of the log may be lost"; !slices.Equal(got, []string{want}) {
		t.Errorf("%q, want %q", got, want)
	}
}

// A crash leaves indexes that end in zeros and files that await deletion. Both are only notes.
func TestCheckReportsCrashLeftoversAsNotes(t *testing.T) {
	fsys, _ := offlinetest.Unpack(t, "kafka-4.4.0-crash")
	var notes []string
	for _, f := range mustCheck(t, fsys, "data").Findings {
		if f.Severity == Damage {
			t.Errorf("%v", f)
		}
		if f.File == "data" || f.File == "data/load-compact-0" {
			notes = append(notes, f.String())
		}
	}
	want := []string{
		"note: data: no clean shutdown: .kafka_cleanshutdown is missing; a broker is running, or the next startup runs log recovery",
		"note: data/load-compact-0: 18 files end in .deleted: scheduled for deletion; the next startup removes it",
		"note: data/load-compact-0: 2 index files end in zeros: they keep their preallocated size after an unclean shutdown, and always in the metadata log of Kafka 4",
	}
	if !slices.Equal(notes, want) {
		t.Errorf("got notes\n%s\nwant\n%s", strings.Join(notes, "\n"), strings.Join(want, "\n"))
	}
}

func TestCheckFindsEachFaultOfTheTornSet(t *testing.T) {
	fsys, _ := offlinetest.Unpack(t, "kafka-4.4.0-torn")
	want := golden.Damage(t)
	for _, f := range mustCheck(t, fsys, "data").Findings {
		position, ok := want[f.File]
		if f.Severity == Note && !ok { // notes about the crash itself are expected
			continue
		}
		if !ok {
			t.Errorf("unexpected or duplicate finding: %v", f)
		} else if position >= 0 && f.Position != position {
			t.Errorf("%v: want position %d", f, position)
		}
		delete(want, f.File)
	}
	for file := range want {
		t.Errorf("%s: nothing found", file)
	}
}

// The test data was cleaned twice by Kafka 2.8.2, whose cleaner indexes the offset of the last record that it kept.
func TestCheckAcceptsIndexesOfOldCleaner(t *testing.T) {
	r, err := Dirs(t.Context(), []string{"testdata/kafka-2.8.2"}, Options{})
	if err != nil || len(r.Findings) != 1 || !strings.Contains(r.Findings[0].Message, "ZooKeeper mode") || r.Partitions != 1 {
		t.Errorf("%d partitions, %v, %v", r.Partitions, r.Findings, err)
	}
}
