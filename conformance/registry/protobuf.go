package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/testkit/protogen"
)

// exchangeInterval is the distance between the seeds whose files also go through the serializers, which takes much longer.
const exchangeInterval = 4

// A generated is the schema of one seed.
type generated struct {
	*protogen.Schema // as protoc compiles the files
	seed             uint64
	files            []protogen.File
	wire             *driver
	results          tally
}

// checkGenerated registers generated Protobuf schemas, and checks that other programs understand what the registry serves.
func checkGenerated() error {
	wire := &driver{name: "wire", cmd: java("WireDriver")}
	libraries := slices.DeleteFunc(newDrivers(), func(d *driver) bool { return !d.supports("PROTOBUF") })
	for _, d := range append([]*driver{wire}, libraries...) {
		if err := d.start(); err != nil {
			return err
		}
		defer d.stop()
	}
	results := tally{}
	defer results.report()
	for n := *seed; n < *seed+*fileCount; n++ {
		g := generated{seed: n, wire: wire, results: results}
		if err := g.check(libraries); err != nil {
			return fmt.Errorf("seed %d: %w", n, err)
		}
	}
	return nil
}

func (g *generated) check(libraries []*driver) (err error) {
	g.files = protogen.Generate(g.seed)
	portable := g.seed%exchangeInterval == 0
	if portable {
		g.files = protogen.GeneratePortable(g.seed)
	}
	if g.Schema, err = protoc(g.files); err != nil {
		return err
	}
	for _, form := range protogen.Forms {
		g.checkForm(form)
	}
	if !portable {
		return nil
	}
	for _, writer := range libraries {
		err = errors.Join(err, g.exchange(writer, libraries, g.seed/exchangeInterval%2 == 0))
	}
	return err
}

func (g *generated) record(err error, format string, args ...any) {
	if err != nil {
		err = fmt.Errorf("seed %d: %w", g.seed, err)
	}
	g.results.add(fmt.Sprintf(format, args...), err)
}

func (g *generated) checkForm(form protogen.Form) {
	served, err := protogen.Registry(callRegistry).Register(g.files, g.Schema, form)
	g.record(err, "%s: the schema is registered and found", form.Name)
	if err != nil {
		return
	}
	g.record(form.CheckDescriptor(g.Schema, served.Serialized), "%s: the served descriptor has the same meaning and indexes", form.Name)
	got, err := protoc(served.Texts)
	if err == nil {
		err = form.CheckText(g.Schema, got)
	}
	g.record(err, "%s: the served text has the same meaning and indexes for protoc", form.Name)
	if got, err = g.parseWithWire(served.Texts); err == nil {
		err = form.CheckText(g.Schema, got)
	}
	g.record(err, "%s: the served text has the same meaning and indexes for Wire", form.Name)
}

// protoc compiles the last of the files.
func protoc(files []protogen.File) (*protogen.Schema, error) {
	dir, err := os.MkdirTemp("", "protoc")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	for _, f := range files {
		if err := os.WriteFile(filepath.Join(dir, f.Name), []byte(f.Text), 0o600); err != nil {
			return nil, err
		}
	}
	set := filepath.Join(dir, "set")
	output, err := exec.Command("protoc", "-I"+dir, "--include_imports", "-o"+set, files[len(files)-1].Name).CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("protoc: %w: %s", err, output)
	}
	data, err := os.ReadFile(set)
	if err != nil {
		return nil, err
	}
	return protogen.Unmarshal(data)
}

// parseWithWire returns the schema as Confluent's Java clients see it.
func (g *generated) parseWithWire(files []protogen.File) (*protogen.Schema, error) {
	files = slices.Clone(files)
	for i, f := range files {
		parsed, err := g.wire.call(request{Schema: f.Text})
		if err == nil {
			err = json.Unmarshal(parsed.Value, &files[i].Text)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.Name, err)
		}
	}
	return protogen.Compile(files)
}
