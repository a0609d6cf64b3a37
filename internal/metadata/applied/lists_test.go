package applied

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

func TestLongListFitsKafkasRecords(t *testing.T) {
	var items, stored []string
	for i := range 5000 {
		items = append(items, Item("user", strconv.Itoa(i)))
	}
	for _, r := range Replace(metadata.NewImage(""), 1, items) {
		value := *r.(*metadata.ConfigRecord).Value
		if len(value) > math.MaxInt16 {
			t.Errorf("a value has %d bytes", len(value))
		}
		stored = append(stored, strings.Fields(value)...)
	}
	slices.Sort(items)
	if !slices.Equal(stored, items) {
		t.Errorf("got %d items, want %d", len(stored), len(items))
	}
}
