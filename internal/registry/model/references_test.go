package model

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/registry/work"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/protobuf"
)

func TestReferencesToEquivalentVersions(t *testing.T) {
	pool := work.NewPool(work.Limits{Cache: 8 << 20, Small: 8 << 20, Large: 32 << 20, Turns: 1})
	r := &Registry{State: store.New(), MayRead: func(string) bool { return true }}
	var id int32
	add := func(subject string, c store.Content) {
		id++
		change := r.State.Begin()
		change.Add(&store.Version{Subject: subject, Number: int32(len(r.State.Versions(subject)) + 1), Schema: store.NewSchema(id, c)})
		records := change.Records()
		for i := range records {
			records[i].Offset = change.At + int64(i)
		}
		r.State.Apply(records, change.At+int64(len(records)))
	}
	importer := func(subject string, version int32) store.Content {
		return store.Content{Type: schema.Protobuf, Text: fmt.Sprintf(`syntax = "proto3"; import %q;`, subject), References: []schema.Reference{
			{Name: subject, Subject: subject, Version: version}, {Name: subject + "-alias", Subject: subject, Version: version},
		}}
	}
	for i, fields := range []string{`int32 b = 2; int32 a = 1;`, `int32 a = 1; int32 b = 2;`, `int32 a = 1;`, `int32 a = 1 [(rule) = 1]; int32 b = 2;`} {
		add("0", store.Content{Type: schema.Protobuf, Text: `syntax = "proto3"; message L { ` + fields + ` }`})
		for level := range 40 { // each level doubles the paths to the first
			add(fmt.Sprint(level+1), importer(fmt.Sprint(level), int32(i+1)))
		}
	}
	add("top", importer("40", 1))

	run := func(request func() (*store.Version, error)) (number int32, _ error) {
		err := pool.Do(t.Context(), work.User{}, func(task *work.Task) error {
			r.Compiler = Compiler{task}
			v, err := request()
			if v != nil {
				number = v.Number
			}
			return err
		})
		return number, err
	}
	f := func(c store.Content, wantFound, wantRegistered int32) {
		t.Helper()
		if got, err := run(func() (*store.Version, error) { return r.Lookup("top", Submission{Content: c}, Live) }); got != wantFound {
			t.Errorf("lookup: got version %d and %v, want %d", got, err, wantFound)
		}
		if got, err := run(func() (*store.Version, error) { return r.Register(r.State.Begin(), "top", Submission{Content: c}) }); got != wantRegistered {
			t.Errorf("registration: got version %d and %v, want %d", got, err, wantRegistered)
		}
	}
	f(importer("40", 2), 1, 1)
	f(importer("40", 3), 0, 2)
	f(importer("40", 4), 0, 2)

	descriptor := importer("40", 4) // Confluent's registry drops the option from a descriptor
	s, err := protobuf.Compile(schema.Source{Text: descriptor.Text, Imports: []schema.Import{{Name: "40", Text: "message L {}"}}})
	if err != nil {
		t.Fatal(err)
	}
	descriptor.Text = s.Serialized()
	f(descriptor, 1, 2)

	_, err = run(func() (*store.Version, error) {
		return r.importVersion(r.State.Begin(), "other", Submission{Content: importer("40", 2), ID: id})
	})
	if err == nil || !strings.Contains(err.Error(), "belongs to another schema") {
		t.Errorf("import with other references: got %v, want a conflict", err)
	}

	add("top", importer("40", 2))
	descriptor.References = importer("40", 1).References
	f(descriptor, 1, 1) // the same references are preferred to a newer version
}
