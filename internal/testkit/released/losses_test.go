package released

import (
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/vfs"
)

// The other tests compare with what the release has served, so they would also pass for a set that lacks these states.
func TestReleasedSetsHaveLossesAndDelays(t *testing.T) {
	for _, set := range filledSets(5) {
		t.Run(set.Name(), func(t *testing.T) {
			files, gaps := vfs.NewMem(), ""
			golden.UnpackIf(t, files, "/", set.Name(), func(name string) bool {
				if strings.HasSuffix(name, "/"+GapTopic+"-0/"+checkpoint.Losses) {
					gaps = path.Join("/", name)
					return true
				}
				return name == "served.txt"
			})
			table, err := checkpoint.ReadLossTable(files, gaps)
			if want := []checkpoint.Loss{{First: GapStart, End: 6}}; err != nil || !slices.Equal(table.Skipped, want) {
				t.Errorf("got the losses %+v and %v, want the skipped offsets %v", table, err, want)
			}
			served, err := vfs.ReadFile(files, "/served.txt", 1<<20)
			if err != nil {
				t.Fatal(err)
			}
			end := endBeforeGap
			if set.Commit == "fae5f485" {
				end = endAfterGap
			}
			for _, want := range []string{
				"read_committed gaps-0 [0 1 2 6 7 8 9] corrupt=[]",
				"read_committed gaps-1 [0 1 2 5 6] corrupt=[]",
				"read_committed gaps-2 [0 1 2] corrupt=[]",
				end,
				"read_committed accepted-0 [0 2] corrupt=[]",
				"hold corrupt-0 records-corrupt",
				"hold copy.recovered-0 records-set-aside",
				`"delayMs":7200000`,
				"offsets " + purgedCopy + "-0 start=0",
				"config topic " + shortenedCopy + ` retention.ms="2000000000"`,
				"copy " + goneCopy + " deleted",
			} {
				if !strings.Contains(string(served), want) {
					t.Errorf("the release has not served %q", want)
				}
			}
			if strings.Contains(string(served), "hold "+AcceptedTopic) {
				t.Errorf("the topic %s still has a hold", AcceptedTopic)
			}
		})
	}
}

// The delay of a mirror counts from the times that the release has stored. Most of it passes while the nodes are stopped.
func TestReleasedMirrorDelaysContinue(t *testing.T) {
	for _, set := range filledSets(5) {
		runSet(t, set.Name(), set, func(f *fixture) {
			kept := withPrefix(f.served, "offsets "+purgedCopy, "config topic "+shortenedCopy, "offsets "+goneCopy)
			f.unpackNodes()
			time.Sleep(mirrorDelay - 10*time.Minute)
			c := f.start()
			time.Sleep(time.Minute)
			f.wantIncluded("before the end of the delay", c.Observe(), kept)
			f.stop(c)

			time.Sleep(10 * time.Minute)
			c = f.start()
			time.Sleep(time.Minute)
			followed := c.Observe()
			f.wantIncluded("after the delay", followed, []string{
				"offsets " + purgedCopy + "-0 start=2 stable=3 end=3",
				"config topic " + shortenedCopy + ` retention.ms="` + shortRetention + `"`,
			})
			f.wantFacts("after the delay", withPrefix(followed, "topic "+goneCopy), nil)
		})
	}
}
