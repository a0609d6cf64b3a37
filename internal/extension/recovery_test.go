package extension

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/problem"
)

func TestNodeProblemWithoutDetail(t *testing.T) {
	for text, want := range map[string]problem.Code{
		"stopped until a recovery: why; run it":   problem.VotersLostMetadata,
		"data is set aside and may hold; save it": problem.RecordsSetAside,
		"anything else": problem.Unclassified,
	} {
		if got := (NodeProblem{Text: text}).Problem(); got.Code != want || got.String() != text {
			t.Errorf("%q: got %#v, want the code %s", text, got, want)
		}
	}
}
