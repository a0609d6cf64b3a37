package archtest

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// Only package bubble starts bubbles, because any other one could run without the assertions of package invariant.
func TestBubblesAreGuarded(t *testing.T) {
	starts := regexp.MustCompile(`\b(synctest\.Test|rapid\.SyncTest)\(`)
	guards := 0
	err := walkGoFiles("../../..", func(path string) error {
		text, err := os.ReadFile(path)
		switch {
		case !starts.Match(text):
		case filepath.Base(filepath.Dir(path)) == "bubble":
			guards++
		default:
			t.Errorf("%s starts a bubble directly; use bubble.Test", path)
		}
		return err
	})
	if err != nil || guards == 0 {
		t.Errorf("package bubble starts %d bubbles, error %v", guards, err)
	}
}
