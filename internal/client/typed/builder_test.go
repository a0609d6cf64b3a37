package typed

import (
	"strings"
	"testing"
	"time"
	"unsafe"
)

// The decoders' tests cover the forms of each kind of value.

func TestNodeSize(t *testing.T) {
	if size := unsafe.Sizeof(node{}); size > NodeSize {
		t.Errorf("a node has %d bytes", size)
	}
}

// A value has nothing of the one that its builder held before, whether that was annotated or had failed.
func TestBuilderReuse(t *testing.T) {
	var b Builder
	v, err := b.ParseJSON([]byte(`{"day": 1}`))
	if err != nil {
		t.Fatal(err)
	}
	day, _ := v.Member("day")
	b.MarkTime(day, Time{Kind: Date, Count: 1, Unit: Day})
	if got := v.AppendJSON(nil, Readable); string(got) != `{"day":"1970-01-02"}` {
		t.Errorf("got %s", got)
	}
	if _, err := b.ParseJSON([]byte(`{"a": [[1,`)); err == nil {
		t.Error("truncated JSON was accepted")
	}
	b.Start(0)
	list := b.Begin(Array)
	b.Int(1)
	b.End(list)
	if v, err = b.Result(); err != nil || string(v.AppendJSON(nil, Readable)) != "[1]" || v.Source() != nil || v.HasTwoForms() {
		t.Errorf("got %s with the source %q: %v", v.AppendJSON(nil, Readable), v.Source(), err)
	}
}

func TestFailedBuilderStopsGrowing(t *testing.T) {
	var b Builder
	b.Start(0)
	list := b.Begin(Array)
	b.Text([]byte("\xff"))
	for range 100 {
		b.Name("name")
		b.MarkTime(b.Int(1), Time{Kind: Duration, Unit: time.Second})
		b.MarkBranch(b.Bytes([]byte("data")), "branch")
	}
	b.End(list)
	if _, err := b.Result(); err == nil || !strings.Contains(err.Error(), "UTF-8") || b.size() > sizePerNode || len(b.annotations) > 0 {
		t.Errorf("%d bytes and %d annotations after the error %v", b.size(), len(b.annotations), err)
	}
}
