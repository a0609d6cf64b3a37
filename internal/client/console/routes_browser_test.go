package console

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
)

// The browser test of conformance/run console has its own list of pages, which must include every view.
func TestBrowserVisitsEveryView(t *testing.T) {
	text, err := os.ReadFile("../../../conformance/console/pages.json")
	if err != nil {
		t.Fatal(err)
	}
	var visits []struct{ URL string }
	if err := json.Unmarshal(text, &visits); err != nil {
		t.Fatal(err)
	}
	visited := map[string]bool{"download": true} // not a page
	for _, v := range visits {
		path, _, _ := strings.Cut(v.URL, "?")
		visited[path] = true
	}
	for path, r := range routeTable() {
		if r.get != nil && !visited[path] && !strings.HasPrefix(path, "assets/") {
			t.Errorf("the browser test does not visit %s", path)
		}
	}
}
