package formats

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// A list of titled constants is the usual way to document an enum, and each item is compared with all of them.
func TestListOfCountriesIsWithinTheSteps(t *testing.T) {
	var constants []string
	for i := range 250 {
		constants = append(constants, fmt.Sprintf(`{"const":"%03d","title":"c"}`, i))
	}
	s := mustCompile(t, schema.JSON, `{"items":{"oneOf":[`+strings.Join(constants, ",")+"]}}")
	if _, err := s.Encode("", []byte("["+strings.Repeat(`"249",`, 2000)+`"000"]`)); err != nil {
		t.Error(err)
	}
}
