package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

// A driver is a process that runs one library's serializers against the registry. It reads one request per line of its
// input and writes one response per line, both in JSON. The sources are in testdata/drivers.
type driver struct {
	name    string
	formats []string
	headers bool // the library supports schema IDs in headers
	cmd     *exec.Cmd

	input     io.WriteCloser
	responses *json.Decoder
}

// A request with a value tells a driver to register the schema and serialize the value. One without tells it to
// deserialize the payload with the schema that it gets from the registry.
type request struct {
	Topic       string      `json:"topic"`
	Part        string      `json:"part"` // key or value
	Format      string      `json:"format"`
	Schema      string      `json:"schema,omitempty"`
	References  []reference `json:"references"`
	Descriptors []byte      `json:"descriptors"` // a FileDescriptorSet, in place of generated Protobuf code
	Message     string      `json:"message"`
	InHeader    bool        `json:"inHeader"`
	Normalize   bool        `json:"normalize"` // only for Protobuf
	content
}

type reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Schema  string `json:"schema"`
}

// A content is a key or value, either as JSON or serialized.
type content struct {
	Value   json.RawMessage   `json:"value,omitempty"`
	Payload []byte            `json:"payload,omitempty"`
	Headers map[string][]byte `json:"headers,omitempty"`
}

func newDrivers() []*driver {
	all := []string{"AVRO", "JSON", "PROTOBUF"}
	script := filepath.Join(*driversDir, "node", "driver.cjs")
	python := exec.Command("python3", filepath.Join(*driversDir, "python", "driver.py"), *registryURL)
	python.Env = append(os.Environ(), "PYTHONPATH="+filepath.Join(*driversDir, "python", "lib"))
	return []*driver{
		{name: "python", formats: all, headers: true, cmd: python},
		{name: "go", formats: all, headers: true, cmd: exec.Command(filepath.Join(*driversDir, "go", "driver"), *registryURL)},
		{name: "javascript", formats: all, headers: true, cmd: exec.Command("node", script, "confluent", *registryURL)},
		// Its Protobuf records lack the message indexes, so no other library can read them.
		{name: "kafkajs", formats: all[:2], cmd: exec.Command("node", script, "kafkajs", *registryURL)},
		{name: "flink", formats: all[:1], cmd: java("FlinkDriver", *registryURL)},
	}
}

func (d *driver) supports(format string) bool { return slices.Contains(d.formats, format) }

func (d *driver) start() (err error) {
	if d.input, err = d.cmd.StdinPipe(); err != nil {
		return err
	}
	output, err := d.cmd.StdoutPipe()
	if err != nil {
		return err
	}
	d.responses, d.cmd.Stderr = json.NewDecoder(output), os.Stderr
	return d.cmd.Start()
}

func (d *driver) stop() {
	d.cmd.Process.Kill()
	d.cmd.Wait()
}

func (d *driver) call(r request) (content, error) {
	var response struct {
		content
		Error string
	}
	if err := errors.Join(json.NewEncoder(d.input).Encode(r), d.responses.Decode(&response)); err != nil {
		return content{}, fmt.Errorf("driver %s: %w", d.name, err)
	}
	if response.Error != "" {
		return content{}, fmt.Errorf("driver %s: %s", d.name, response.Error)
	}
	return response.content, nil
}
