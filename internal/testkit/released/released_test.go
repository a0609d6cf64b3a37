package released

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin/profile"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
	"github.com/gregor-kafka/gregor/vfs"
)

// The current code serves all that the release served, continues its clients' work, and keeps both across a restart.
func TestReleasedDirectoriesOpen(t *testing.T) {
	for _, set := range filledSets(1) {
		runSet(t, set.Name(), set, func(f *fixture) {
			f.unpackNodes()
			f.checkDirs()
			c := f.start()
			f.wantServed(c.Observe())
			f.wantLossReported()

			c.resume()
			time.Sleep(70 * time.Second) // past the delayed deletion of files
			if set.Nodes == 1 && (set.Format == 3 || set.Format > 3 && set.Killed) {
				time.Sleep(15 * time.Minute) // past the sweep of unfinished uploads, which is slow to simulate with several nodes
			}
			resumed := c.Observe()
			f.wantIncluded("after new writes", resumed, withPrefix(f.served, "record ", "corrupt ", "topic ", "config ", "commit ", "acl ", "user ", "quota ",
				"schema ", "registry ", "mirror ", "set-aside ", "hold "))
			f.stop(c)
			f.checkDirs()
			f.wantSkippedPartitionKept()
			if set.Format >= 3 {
				f.checkTier(f.tier(f.tierURL()))
			}

			c = f.start()
			f.wantFacts("after a restart", c.Observe(), resumed)
			f.wantLossReported()
		})
	}
}

// 0.5 reported the latest offset of a log that ends with a gap after that gap. It is now before the gap, because some
// consumers never get past an empty batch; see "Placeholders" in docs/internals/storage.md.
const (
	endAfterGap  = "offsets " + GapTopic + "-2 start=0 stable=5 end=5"
	endBeforeGap = "offsets " + GapTopic + "-2 start=0 stable=3 end=3"
)

// wantServed requires what the release has served, except for the differences that later releases have made on purpose.
func (f *fixture) wantServed(got []string) {
	f.Helper()
	if f.set.Format == 4 {
		got = without(got, newlyCopied())
	}
	want := slices.Clone(f.served)
	if i := slices.Index(want, endAfterGap); i >= 0 {
		want[i] = endBeforeGap
	}
	// A promotion clears a producer with a marker that has no timestamp, so any broker expires it at its next check.
	isCleared := func(fact string) bool { return strings.HasSuffix(fact, " sequence=-1 time=-1 open=-1") }
	f.wantFacts("after the upgrade", slices.DeleteFunc(got, isCleared), slices.DeleteFunc(want, isCleared))
}

// newlyCopied returns the configs that mirrors add to their topics after the upgrade, because 0.4 left out empty values.
func newlyCopied() (f facts) {
	for _, name := range mirrorNames() {
		f.add(`config topic %s gregor.compaction.strategy.header=""`, copyPrefix+name)
	}
	return f
}

// A cluster is restored from nothing but the release's tier, with everything that the backup promises.
func TestReleasedTiersRestore(t *testing.T) {
	for _, set := range filledSets(3) {
		for name, target := range map[string]string{"take-over": "", "copy": "file:///copy"} {
			runSet(t, set.Name()+"/"+name, set, func(f *fixture) {
				testsize.SkipInShortUnless(f, (name == "copy") == (set.Nodes == 1))
				f.checkTier(f.tier(f.tierURL()))
				f.restore(target)
				c := f.start()
				want := withPrefix(f.served, "cluster ", "topic ", "config topic ", "config cluster ", "config group ", "config client-metrics ",
					"acl ", "quota ", "schema ", "registry ", "feature group.", "feature transaction.", "feature share.", "feature streams.",
					"offsets "+TieredTopic, "record "+TieredTopic, "read_committed "+TieredTopic, "lookup "+TieredTopic)
				want = append(want, restoredCommits(f.served, "commit archive ")...)
				f.wantIncluded("after the restore", c.Observe(), want)
				if set.Encrypted {
					c.wantUsers()
				}

				c.appendEverywhere()
				c.awaitTiered()
				appended := c.Observe()
				f.wantIncluded("after new writes", appended, withPrefix(want, "record "))
				f.stop(c)
				f.checkDirs()
				f.wantFacts("after a restart", f.start().Observe(), appended)
			})
		}
	}
}

func TestReleasedProfilesOpen(t *testing.T) {
	for _, set := range filledSets(3) {
		root := t.TempDir()
		golden.UnpackIf(t, vfs.OS, root, set.Name(), func(name string) bool { return strings.HasPrefix(name, "profiles") })
		relocate := func(name string) []byte {
			data, err := os.ReadFile(filepath.Join(root, name))
			if err == nil {
				data = []byte(strings.ReplaceAll(string(data), WorkDir, filepath.ToSlash(root)))
				err = os.WriteFile(filepath.Join(root, name), data, 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
			return data
		}
		relocate("profiles/prod.eu-1.properties")
		var want []profile.Profile
		if err := json.Unmarshal(relocate("profiles.json"), &want); err != nil || len(want) != 2 {
			t.Fatalf("%s: got %v and %v, want two profiles", set.Name(), want, err)
		}
		dir := filepath.Join(root, "profiles")
		if got, err := profile.List(dir); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v and %v, want %+v", set.Name(), got, err, want)
		}
		if got, err := profile.Select(dir, ""); err != nil || got == nil || got.Name != want[1].Name {
			t.Errorf("%s: got the current profile %+v and %v, want %s", set.Name(), got, err, want[1].Name)
		}
	}
}
