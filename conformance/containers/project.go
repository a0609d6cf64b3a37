//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/gregor-kafka/gregor/conformance/sandbox"
)

// A project runs the services of a compose file, as "docker compose" does.
type project struct {
	*suite
	file       *composeFile
	network    *sandbox.Network
	volumes    map[string]sandbox.Mount
	containers map[string]*sandbox.Container // by service
	healthy    map[string]bool
}

func (s *suite) newProject(file *composeFile) (*project, error) {
	network, err := s.image.NewNetwork()
	return &project{suite: s, file: file, network: network, volumes: map[string]sandbox.Mount{}}, err
}

func (p *project) services() []string { return slices.Sorted(maps.Keys(p.file.Services)) }

// up creates a new container for each service. Named volumes keep their contents.
func (p *project) up(ctx context.Context) error {
	p.remove()
	p.containers, p.healthy = map[string]*sandbox.Container{}, map[string]bool{}
	for _, name := range p.services() {
		if err := p.start(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// remove kills and removes the containers.
func (p *project) remove() {
	for _, c := range p.containers {
		c.Close()
	}
}

// start starts a service after those that it depends on.
func (p *project) start(ctx context.Context, name string) error {
	s := p.file.Services[name]
	if s == nil || p.containers[name] != nil {
		return nil
	}
	for other, wanted := range s.DependsOn {
		err := p.start(ctx, other)
		if err == nil && wanted.Condition == "service_healthy" {
			err = p.waitHealthy(ctx, other)
		}
		if err != nil {
			return err
		}
	}
	spec, err := p.spec(name, s)
	if err != nil {
		return err
	}
	c, err := p.image.Run(spec)
	if err != nil {
		return err
	}
	p.containers[name] = c
	if s.Module != nil {
		return s.Module.start(ctx, c)
	}
	return nil
}

func (p *project) spec(name string, s *service) (sandbox.Spec, error) {
	spec := sandbox.Spec{
		Hostname: s.Hostname, Aliases: []string{name, s.ContainerName}, Network: p.network, // the default host name is an ID
		Entrypoint: s.Entrypoint, Cmd: s.Command, Env: s.Environment, User: s.User, WorkingDir: s.WorkingDir, ReadOnly: s.ReadOnly,
	}
	for _, volume := range s.Volumes {
		volume, readOnly := strings.CutSuffix(volume, ":ro")
		source, target, _ := strings.Cut(volume, ":")
		m, ok := p.volumes[source]
		if strings.HasPrefix(source, "./") {
			m.Source = filepath.Join(p.dir, source)
		} else if !ok {
			var err error
			if m, err = p.image.NewVolume(target); err != nil {
				return spec, err
			}
			p.volumes[source] = m
		}
		spec.Mounts = append(spec.Mounts, sandbox.Mount{Source: m.Source, Target: target, ReadOnly: readOnly})
	}
	for _, c := range s.Configs { // read-only mounts, as most compose files have them
		f, err := os.CreateTemp(p.dir, c.Source)
		if err != nil {
			return spec, err
		}
		_, err = f.WriteString(p.file.Configs[c.Source].Content)
		if err := errors.Join(err, f.Chmod(0o644), f.Close()); err != nil {
			return spec, err
		}
		spec.Mounts = append(spec.Mounts, sandbox.Mount{Source: f.Name(), Target: c.Target, ReadOnly: true})
	}
	return spec, nil
}

// start puts the script into a container, and waits as the module does.
func (m *module) start(ctx context.Context, c *sandbox.Container) error {
	if m.WrittenByUser {
		r, err := c.ExecInput(ctx, m.Script, "sh", "-c", `cat >"$0.new" && mv "$0.new" "$0"`, m.Path)
		if err != nil || r.Code != 0 {
			return errors.Join(err, fmt.Errorf("writing %s: %v", m.Path, r))
		}
	} else if err := c.CopyFile(sandbox.File{Path: m.Path, Data: []byte(m.Script), Mode: m.Mode}); err != nil {
		return err
	}
	if m.Log != "" {
		return c.WaitStdout(ctx, m.Log)
	}
	if err := c.WaitStdout(ctx, "Kafka Server started"); err != nil { // to spare repeated checks
		return err
	}
	for _, port := range m.Ports {
		// A module is content with any one of these three.
		inside := fmt.Sprintf(`cat /proc/net/tcp* | awk '{print $2}' | grep -i :%04x && nc -vz -w 1 localhost %[1]d && </dev/tcp/localhost/%[1]d`, port)
		if err := c.WaitHealthy(ctx, "CMD", "/bin/bash", "-c", inside); err != nil {
			return err
		}
		conn, err := c.Network.Dial(ctx, "tcp", net.JoinHostPort(c.IP, strconv.Itoa(port)))
		if err != nil {
			return err
		}
		conn.Close()
	}
	return nil
}

// waitHealthy waits for the health check of the compose file, or else for the image's.
func (p *project) waitHealthy(ctx context.Context, name string) error {
	if p.healthy[name] {
		return nil
	}
	p.healthy[name] = true
	// Checks are expensive to repeat, and rarely pass before this line.
	if err := p.containers[name].WaitStdout(ctx, "Kafka Server started"); err != nil {
		return err
	}
	return p.containers[name].WaitHealthy(ctx, p.file.Services[name].Healthcheck.Test...)
}

// stop stops a service, whose node must shut down cleanly.
func (p *project) stop(ctx context.Context, name string) error {
	c := p.containers[name]
	stop, want := c.Stop, 0
	if m := p.file.Services[name].Module; m != nil && strings.Contains(m.Script, "bash-config") {
		want = 128 + int(syscall.SIGTERM) // of the module's script, which is process 1
	} else if m != nil {
		// Process 1 is the module's script, which sources no file of the image and ignores SIGTERM. It exits with the
		// broker's code.
		stop = c.Wait
		const signalBroker = `for p in /proc/[0-9]*; do [[ ! $p/exe -ef /usr/bin/gregor ]] || kill "${p#/proc/}"; done`
		if _, err := c.Exec(ctx, "bash", "-c", signalBroker); err != nil {
			return err
		}
	}
	began := time.Now()
	code, err := stop(ctx)
	if want != 0 {
		fmt.Fprintf(os.Stderr, "a container under a module's start script has stopped in %v\n", time.Since(began).Round(time.Millisecond))
	}
	switch {
	case err != nil:
		return err
	case code != want:
		return fmt.Errorf("%s exited with code %d after SIGTERM", name, code)
	case strings.Contains(c.Output(), "node started") && !strings.Contains(c.Output(), "node stopped after a clean shutdown"):
		return fmt.Errorf("%s exited without a clean shutdown", name)
	}
	return nil
}

// dialFromHost connects as a client on the host does, which reaches only published ports. A port of localhost must be
// published on both of its addresses, because a client may pick either.
func (p *project) dialFromHost(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	for name, s := range p.file.Services {
		for _, mapping := range s.Ports {
			ports, onlyIPv4 := strings.CutPrefix(mapping, "127.0.0.1:")
			published, target, _ := strings.Cut(ports, ":")
			both := !onlyIPv4 || slices.Contains(s.Ports, "[::1]:"+ports)
			if published == port && (host == "localhost" && both || host == "127.0.0.1") {
				return p.network.Dial(ctx, network, net.JoinHostPort(name, target))
			}
		}
	}
	return nil, fmt.Errorf("the host cannot reach %s, which is not a published port", address)
}

// output returns the output of all containers.
func (p *project) output() string {
	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(p.containers)) {
		fmt.Fprintf(&text, "-- %s\n%s", name, p.containers[name].Output())
	}
	return text.String()
}
