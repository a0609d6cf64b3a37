//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/conformance/sandbox"
)

// hostIP is the address of the Kubernetes node that all pods run on. Nothing has this address.
const hostIP = "10.88.255.1"

// A pod is the container of a pod template.
type pod struct {
	*sandbox.Container
	template podTemplate
}

// startPod does what the kubelet does with the pod template.
func (c *cluster) startPod(ordinal int, ip string) *pod {
	name := c.podName(ordinal)
	p := &pod{template: c.manifests.pod()}
	main, security := p.container(), p.template.Spec.Security
	spec := sandbox.Spec{
		Hostname: name, IP: ip, Network: c.network, ReadOnly: main.Security.ReadOnly, Entrypoint: main.Command,
		User: fmt.Sprintf("%d:%d", security.User, security.Group), Groups: []int{security.FSGroup},
		Search: []string{namespace + ".svc.cluster.local", "svc.cluster.local", "cluster.local"},
	}
	if !c.holdDNS {
		spec.Hosts = []string{ip + "\t" + c.domainName(ordinal)}
	}
	fields := map[string]string{"metadata.name": name, "status.hostIP": hostIP}
	for key, value := range p.template.Metadata.Labels {
		fields["metadata.labels['"+key+"']"] = value
	}
	var references []string // pairs of $(NAME) and its value
	for _, v := range main.Env {
		value := strings.NewReplacer(references...).Replace(v.Value) + fields[v.From.Field.Path]
		spec.Env, references = append(spec.Env, v.Name+"="+value), append(references, "$("+v.Name+")", value)
	}
	for _, arg := range main.Args {
		spec.Cmd = append(spec.Cmd, strings.NewReplacer(references...).Replace(arg))
	}
	sources := c.prepareVolumes(name)
	for _, m := range main.Mounts {
		source, defined := sources[m.Name]
		require(defined, "the pod has no volume %s", m.Name)
		spec.Mounts = append(spec.Mounts, sandbox.Mount{Source: source, Target: m.Path, ReadOnly: m.ReadOnly})
	}
	p.Container = must(c.image.Run(spec))
	return p
}

// prepareVolumes returns the directory of each volume, or "" for an emptyDir.
func (c *cluster) prepareVolumes(podName string) map[string]string {
	template, sources := c.manifests.pod().Spec, map[string]string{}
	group := template.Security.FSGroup
	for _, v := range template.Volumes {
		sources[v.Name] = ""
		switch {
		case v.ConfigMap != nil:
			sources[v.Name] = c.project(c.manifests.find("ConfigMap", v.ConfigMap.Name).Data, 0o644, group)
		case v.Secret != nil:
			require(c.secrets[v.Secret.Name] != nil, "there is no Secret %s", v.Secret.Name)
			sources[v.Name] = c.project(c.secrets[v.Secret.Name], v.Secret.Mode, group)
		}
	}
	for _, claim := range c.manifests.statefulSet().Spec.VolumeClaimTemplates {
		dir := c.claimDir(claim.Metadata.Name + "-" + podName)
		try(errors.Join(os.MkdirAll(filepath.Join(dir, "lost+found"), 0o700), os.Chown(dir, 0, group), os.Chmod(dir, 0o775|os.ModeSetgid)))
		sources[claim.Metadata.Name] = dir
	}
	return sources
}

func (c *cluster) claimDir(claim string) string { return filepath.Join(c.dir, claim) }

// project writes a ConfigMap or a Secret in the kubelet's layout, in which each key is a symbolic link.
func (c *cluster) project(data map[string]string, mode os.FileMode, group int) string {
	dir := must(os.MkdirTemp(c.dir, "projected"))
	try(errors.Join(os.Chmod(dir, 0o755), os.Mkdir(filepath.Join(dir, "..data"), 0o755)))
	for key, value := range data {
		file := filepath.Join(dir, "..data", key)
		try(errors.Join(os.WriteFile(file, []byte(value), mode), os.Chown(file, 0, group), os.Symlink("..data/"+key, filepath.Join(dir, key))))
	}
	return dir
}

func (p *pod) container() container { return p.template.Spec.Containers[0] }

// address returns the host:port of a named port.
func (p *pod) address(port string) string {
	return net.JoinHostPort(p.IP, strconv.Itoa(p.container().port(port)))
}

// probe runs a probe once.
func (p *pod) probe(probe probe) error {
	_, err := p.get(probe.Get.Port, probe.Get.Path)
	return err
}

func (p *pod) get(port, path string) (string, error) {
	client := http.Client{Transport: &http.Transport{DialContext: p.Network.Dial, DisableKeepAlives: true}, Timeout: patience / 4}
	resp, err := client.Get("http://" + p.address(port) + path)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s of %s: %s: %s", path, p.Hostname, resp.Status, body)
	}
	return string(body), err
}

func (p *pod) awaitStarted() {
	await("the startup probe", func() error {
		select {
		case <-p.Done():
			panic(failure(p.Hostname + " has exited"))
		default:
			return p.probe(p.container().Startup)
		}
	})
}

// awaitReady waits for the readiness probe. The liveness probe must succeed meanwhile.
func (p *pod) awaitReady() {
	p.awaitStarted()
	await("the readiness probe", func() error {
		try(p.probe(p.container().Liveness))
		return p.probe(p.container().Readiness)
	})
}

// run acts like kubectl exec.
func (p *pod) run(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	r, err := p.Exec(ctx, args...)
	if err == nil && r.Code != 0 {
		err = fmt.Errorf("%s in %s: %v", strings.Join(args, " "), p.Hostname, r)
	}
	return r.Stdout, err
}
