package mirrors

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

func TestPlantedInDelay(t *testing.T) {
	const deletions, configs = "../../../mirror/deletions.go", "../../../controller/mirrorconfigs.go"
	planted.Find(t, []planted.Fault{
		{Name: "records deleted early", Changes: [][3]string{{deletions, "starts.Due(p.policy, now)", "starts.Due(p.policy, now.Add(p.policy.Delay/4))"}}},
		{Name: "topics deleted at once", Changes: [][3]string{
			{deletions, "t.policy.Due(t.state.Gone, time.Now())", "!time.Now().IsZero()"},
			{"../../../controller/mirrors.go", "!mirrorstate.PolicyOf(d.img, t).Due(s.Gone, d.g.now) ||", ""},
		}},
		{Name: "configs followed at once", Changes: [][3]string{{configs, "overrides, policy, d.g.now)", "overrides, state.Policy{}, d.g.now)"}}},
	}, regexp.MustCompile(`the copy of \S+ was erased within the delay.*`), "-run=TestYear", "-short")
}
