package console

import "testing"

func TestClusterPage(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) { f.page("./").shows("No problems found") })
}
