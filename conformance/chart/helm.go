//go:build linux

package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// The names that docs/kubernetes.md uses.
const (
	chartPath   = "deploy/helm/gregor"
	releaseName = "gregor"
	namespace   = "kafka"
)

// A chart runs helm on the chart of a checkout.
type chart struct{ checkout, binary string }

// helm runs helm with a values file. It has no Kubernetes configuration, so it cannot contact a cluster.
func (c chart) helm(values string, args ...string) (string, error) {
	cmd := exec.Command(c.binary, slices.Concat(args[:1], []string{"--namespace", namespace, "--values", "-"}, args[1:])...)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Stdin, cmd.Stderr, cmd.Env = c.checkout, strings.NewReader(values), &stderr, []string{"KUBECONFIG=" + os.DevNull, "GOGC=off"}
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("helm %s with the values %s: %w\n%s%s", strings.Join(args, " "), values, err, out, &stderr)
	}
	return string(out), err
}

func (c chart) template(values string, flags ...string) (string, error) {
	return c.helm(values, append([]string{"template", releaseName, chartPath}, flags...)...)
}

func (c chart) render(values string, flags ...string) manifests {
	return parseManifests(must(c.template(values, flags...)))
}

func (c chart) read(path string) string {
	return string(must(os.ReadFile(filepath.Join(c.checkout, path))))
}

// A manifest has the fields of Kubernetes objects that the checks use.
type manifest struct {
	Kind     string
	Metadata metadata
	Spec     struct {
		Template podTemplate
		Strategy struct {
			RollingUpdate struct{ Partition *int } `yaml:"rollingUpdate"`
		} `yaml:"updateStrategy"`
		Selector map[string]any
		Ports    []struct {
			TargetPort string `yaml:"targetPort"`
		}
	}
}

type metadata struct {
	Name                string
	Labels, Annotations map[string]string
}

type podTemplate struct {
	Metadata metadata
	Spec     struct {
		Containers []container
		Other      map[string]any `yaml:",inline"`
	}
}

type container struct {
	Args  []string
	Ports []struct {
		Name string
		Port int `yaml:"containerPort"`
	}
	Other map[string]any `yaml:",inline"`
}

// port returns the number of a named port.
func (c container) port(name string) int {
	for _, p := range c.Ports {
		if p.Name == name {
			return p.Port
		}
	}
	panic(failure("the container has no port " + name))
}

type manifests []manifest

func parseManifests(text string) (list manifests) {
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		var m manifest
		err := decoder.Decode(&m)
		if errors.Is(err, io.EOF) {
			return list
		}
		try(err)
		list = append(list, m)
	}
}

// find returns the first object of a kind with a name, or with any name if name is empty.
func (list manifests) find(kind, name string) manifest {
	i := slices.IndexFunc(list, func(m manifest) bool { return m.Kind == kind && (name == "" || m.Metadata.Name == name) })
	require(i >= 0, "the manifests have no %s %s", kind, name)
	return list[i]
}

func (list manifests) statefulSet() manifest { return list.find("StatefulSet", "") }

func (list manifests) pod() podTemplate { return list.statefulSet().Spec.Template }
