//go:build linux

package main

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// A composeFile is the part of the Compose specification that the tests use.
type composeFile struct {
	Name     string
	Services map[string]*service
	Volumes  map[string]any
	Configs  map[string]struct{ Content string }
	Test     *expectations  `yaml:"x-test"`
	Anchors  map[string]any `yaml:",inline"`
}

type service struct {
	Image, Hostname, User string
	ContainerName         string `yaml:"container_name"`
	WorkingDir            string `yaml:"working_dir"`
	ReadOnly              bool   `yaml:"read_only"`
	Entrypoint, Command   words
	Environment           environment
	Ports, Volumes        []string
	Configs               []struct{ Source, Target string }
	DependsOn             dependencies `yaml:"depends_on"`
	Healthcheck           struct{ Test healthTest }
	Module                *module `yaml:"x-module"`

	// These keys are for a container engine.
	Build, Restart  string
	PullPolicy      string `yaml:"pull_policy"`
	StopGracePeriod string `yaml:"stop_grace_period"`
}

// A module is the behavior of a Testcontainers module: it puts a script into the running container, and waits.
type module struct {
	Path, Script  string
	Mode          fs.FileMode
	WrittenByUser bool   `yaml:"written-by-user"` // a shell in the container writes the script, instead of "docker cp"
	Log           string // the pattern to wait for on standard output
	Ports         []int  // the ports to wait for, inside and outside the container
}

// expectations describe a correct run. Unless Errors is set, every container must also pass its health checks and stop
// with exit code 0.
type expectations struct {
	Clients   []client          // each produces, and consumes in a group
	Jobs      []string          // the services that run to completion
	Brokers   int               // the default is 1
	ClusterID string            `yaml:"cluster-id"`
	Topics    map[string]int    // the number of partitions of the topics that the file creates
	Configs   map[string]string // of the first broker
	KeepsData bool              `yaml:"keeps-data"` // records and offsets survive "down" and "up"; checked with -recreate
	Dev       bool              // the host can use the registry and the console of gregor serve --dev
	Warnings  []string          // the variables that warnings name; they must name no others
	Errors    []string          // the variables that the error names, with which every container exits
}

// readCompose parses a file, and rejects keys that the tests would not apply. Variables have their default values.
func readCompose(name string) (*composeFile, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	text := regexp.MustCompile(`\$(?:(\$)|\{\w+:-([^}]*)\})`).ReplaceAllString(string(data), "$1$2")
	decoder := yaml.NewDecoder(strings.NewReader(text))
	decoder.KnownFields(true)
	f := new(composeFile)
	if err := decoder.Decode(f); err != nil {
		return nil, err
	}
	for key := range f.Anchors {
		if !strings.HasPrefix(key, "x-") {
			return nil, fmt.Errorf("unsupported key %s", key)
		}
	}
	maps.DeleteFunc(f.Services, func(_ string, s *service) bool { return !strings.HasPrefix(s.Image, "gregor") })
	return f, nil
}

// words is a command, written as a list or as a string with the quotes of a shell.
type words []string

func (w *words) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind != yaml.ScalarNode {
		return n.Decode((*[]string)(w))
	}
	const part = `'([^']*)'|"([^"]*)"|([^\s'"]+)`
	for _, word := range regexp.MustCompile(`(?:`+part+`)+`).FindAllString(n.Value, -1) {
		*w = append(*w, regexp.MustCompile(part).ReplaceAllString(word, "$1$2$3"))
	}
	return nil
}

// An environment has entries of the form NAME=value, written as a list or as a map.
type environment []string

func (e *environment) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind == yaml.SequenceNode {
		return n.Decode((*[]string)(e))
	}
	var values map[string]string
	err := n.Decode(&values)
	for _, name := range slices.Sorted(maps.Keys(values)) {
		*e = append(*e, name+"="+values[name])
	}
	return err
}

// dependencies maps the names of services to conditions. A list of names has empty conditions.
type dependencies map[string]struct{ Condition string }

func (d *dependencies) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind != yaml.SequenceNode {
		return n.Decode((*map[string]struct{ Condition string })(d))
	}
	*d = dependencies{}
	for _, name := range n.Content {
		(*d)[name.Value] = struct{ Condition string }{}
	}
	return nil
}

// A healthTest starts with CMD or CMD-SHELL. A string is a script for the shell.
type healthTest []string

func (h *healthTest) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind != yaml.ScalarNode {
		return n.Decode((*[]string)(h))
	}
	*h = healthTest{"CMD-SHELL", n.Value}
	return nil
}
