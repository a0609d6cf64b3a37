package broker

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

func TestPlantedSettings(t *testing.T) {
	planted.Find(t, []planted.Fault{
		{Name: "fetchers copied at startup", Changes: [][3]string{{"followers.go", "b.configureFetchers(img)", ""}}},
	}, regexp.MustCompile(`\S+ is accepted and ignored[^\n]*`), "-test.run=TestDynamicKeys/num.replica.fetchers")
}
