//go:build linux

package main

import (
	"archive/tar"
	"bufio"
	"compress/gzip"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/conformance/sandbox"
)

const containerID = "3f9c2b7a51de3f9c2b7a51de3f9c2b7a51de3f9c2b7a51de3f9c2b7a51de3f9c"

type object = map[string]any

// An engine imitates as much of Docker's API as Testcontainers needs for one container, which it runs in the sandbox.
// Every image name refers to gregor's image. Ports are published on the loopback interface of the network's namespace.
type engine struct {
	image   *sandbox.Image
	network *sandbox.Network
	server  http.Server

	mu     sync.Mutex
	config struct {
		Image, User          string
		Env, Entrypoint, Cmd []string
		ExposedPorts         map[string]any
	}
	files     []sandbox.File // copied before the start
	container *sandbox.Container
	published map[string]net.Listener
	execs     []*execution
	notes     strings.Builder
}

type execution struct {
	Cmd  []string
	code int
}

func newEngine(image *sandbox.Image, socket string) (_ *engine, err error) {
	e := &engine{image: image, published: map[string]net.Listener{}}
	if e.network, err = image.NewNetwork(); err != nil {
		return nil, err
	}
	listener, err := net.Listen("unix", socket)
	if err != nil {
		return nil, err
	}
	e.server.Handler = e
	go e.server.Serve(listener)
	return e, nil
}

func (e *engine) close() {
	e.server.Close()
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, l := range e.published {
		l.Close()
	}
	if e.container != nil {
		e.container.Close()
	}
	e.network.Close()
}

// transcript returns what the module has sent, and the container's output.
func (e *engine) transcript() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.container == nil {
		return e.notes.String()
	}
	return e.notes.String() + e.container.Output()
}

// waitHealthy waits for the image's health check. The container must have been started.
func (e *engine) waitHealthy(ctx context.Context) error {
	e.mu.Lock()
	c := e.container
	e.mu.Unlock()
	return c.WaitHealthy(ctx)
}

func (e *engine) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	route := regexp.MustCompile(`^/v[\d.]+|/`+containerID[:12]+`\w*`).ReplaceAllString(r.URL.Path, "")
	w.Header().Set("Api-Version", "1.47")
	if route == "/containers/logs" {
		e.streamLogs(w, r)
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	status, body, err := e.handle(w, r, route)
	if err != nil {
		fmt.Fprintf(&e.notes, "%s %s: %v\n", r.Method, route, err)
		status, body = http.StatusInternalServerError, object{"message": err.Error()}
	}
	if status != 0 {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
	}
	if body != nil {
		_ = json.NewEncoder(w).Encode(body) // the module reports a lost response
	}
}

// handle returns the status and the body of the response, or the status 0 if it has responded.
func (e *engine) handle(w http.ResponseWriter, r *http.Request, route string) (int, any, error) {
	switch {
	case route == "/_ping":
		return http.StatusOK, "OK", nil
	case route == "/version":
		return http.StatusOK, object{"Version": "27.5.0", "ApiVersion": "1.47", "MinAPIVersion": "1.24", "Os": "linux", "Components": []any{}}, nil
	case route == "/info":
		return http.StatusOK, object{"ServerVersion": "27.5.0", "OSType": "linux", "OperatingSystem": "sandbox", "MemTotal": 1 << 30, "Runtimes": object{}, "Labels": []any{}}, nil
	case route == "/images/json" || strings.HasSuffix(r.URL.Path, "/containers/json"):
		return http.StatusOK, []any{}, nil
	case route == "/networks":
		return http.StatusOK, []object{{"Name": "bridge"}}, nil
	case route == "/networks/bridge":
		return http.StatusOK, object{"Name": "bridge"}, nil
	case strings.HasPrefix(route, "/images/") && r.Method == http.MethodGet:
		return http.StatusOK, object{"Id": "sha256:" + containerID, "Created": time.Unix(0, 0).UTC(), "Os": "linux", "Config": e.image.Config}, nil
	case route == "/containers/create":
		err := json.NewDecoder(r.Body).Decode(&e.config)
		fmt.Fprintf(&e.notes, "create %q\n", e.config)
		return http.StatusCreated, object{"Id": containerID}, err
	case route == "/containers/start":
		return http.StatusNoContent, nil, e.start()
	case route == "/containers/json":
		return http.StatusOK, e.inspect(r.Context()), nil
	case route == "/containers/archive" && r.Method == http.MethodPut:
		return http.StatusOK, nil, e.copyFiles(r.URL.Query().Get("path"), r.Body)
	case route == "/containers/exec":
		x := new(execution)
		e.execs = append(e.execs, x)
		return http.StatusCreated, object{"Id": strconv.Itoa(len(e.execs) - 1)}, json.NewDecoder(r.Body).Decode(x)
	case strings.HasPrefix(route, "/exec/"):
		i, err := strconv.Atoi(path.Base(path.Dir(route)))
		if err != nil || i >= len(e.execs) {
			break
		}
		if path.Base(route) == "start" {
			return 0, nil, e.execute(w, r, e.execs[i])
		}
		return http.StatusOK, object{"Running": false, "ExitCode": e.execs[i].code}, nil
	case e.container != nil && (route == "/containers/kill" || route == "/containers/stop" || route == "/containers" && r.Method == http.MethodDelete):
		e.container.Close()
		return http.StatusNoContent, nil, nil
	}
	return 0, nil, errors.New("the imitation of Docker's API lacks this route")
}

func (e *engine) start() (err error) {
	spec := sandbox.Spec{Network: e.network, Env: e.config.Env, User: e.config.User, Files: e.files}
	if len(e.config.Entrypoint) > 0 {
		spec.Entrypoint = e.config.Entrypoint
	}
	if len(e.config.Cmd) > 0 {
		spec.Cmd = e.config.Cmd
	}
	if e.container, err = e.image.Run(spec); err != nil {
		return err
	}
	return e.network.Enter(func() error {
		for port := range e.config.ExposedPorts {
			l, err := net.Listen("tcp4", "127.0.0.1:0")
			if err != nil {
				return err
			}
			e.published[port] = l
			go e.forward(l, net.JoinHostPort(e.container.IP, strings.TrimSuffix(port, "/tcp")))
		}
		return nil
	})
}

// forward relays connections to a port of the container.
func (e *engine) forward(l net.Listener, address string) {
	for {
		outside, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer outside.Close()
			inside, err := e.network.Dial(context.Background(), "tcp", address)
			if err != nil {
				return
			}
			go func() {
				defer inside.Close()
				_, _ = io.Copy(inside, outside)
			}()
			_, _ = io.Copy(outside, inside)
		}()
	}
}

func (e *engine) inspect(ctx context.Context) object {
	state := object{"Status": "created", "Running": false, "StartedAt": time.Unix(1, 0).UTC(), "FinishedAt": time.Time{}}
	config := object{"Image": e.config.Image, "Env": e.config.Env, "ExposedPorts": e.config.ExposedPorts, "Healthcheck": e.image.Config.Healthcheck, "Labels": object{}, "Tty": false}
	ports, bridge := object{}, object{}
	if c := e.container; c != nil {
		config["Hostname"], bridge["IPAddress"] = c.Hostname, c.IP
		select {
		case <-c.Done():
			state["Status"] = "exited"
			state["ExitCode"], _ = c.Wait(ctx)
		default:
			health := object{"Status": "starting"}
			if r, err := c.Health(ctx); err == nil && r.Code == 0 {
				health["Status"] = "healthy"
			}
			state["Status"], state["Running"], state["Health"] = "running", true, health
		}
	}
	for port, l := range e.published {
		ports[port] = []object{{"HostIp": "0.0.0.0", "HostPort": strconv.Itoa(l.Addr().(*net.TCPAddr).Port)}}
	}
	return object{
		"Id": containerID, "Name": "/kafka", "State": state, "Config": config, "HostConfig": object{"NetworkMode": "bridge", "PortBindings": ports},
		"NetworkSettings": object{"Ports": ports, "Networks": object{"bridge": bridge}},
	}
}

func (e *engine) copyFiles(dir string, body io.Reader) error {
	body, err := decompressed(body)
	if err != nil {
		return err
	}
	for archive := tar.NewReader(body); ; {
		h, err := archive.Next()
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		f := sandbox.File{Path: path.Join(dir, h.Name), Mode: h.FileInfo().Mode().Perm(), UID: h.Uid, GID: h.Gid}
		if f.Data, err = io.ReadAll(archive); err != nil {
			return err
		}
		if e.container == nil {
			e.files = append(e.files, f)
			continue
		}
		fmt.Fprintf(&e.notes, "copy %s %v\n%s\n", f.Path, f.Mode, f.Data)
		if err := e.container.CopyFile(f); err != nil {
			return err
		}
	}
}

// decompressed returns the contents of a stream that may be in gzip's format.
func decompressed(r io.Reader) (io.Reader, error) {
	buffered := bufio.NewReader(r)
	if magic, _ := buffered.Peek(2); string(magic) == "\x1f\x8b" {
		return gzip.NewReader(buffered)
	}
	return buffered, nil
}

// frame encodes output in Docker's multiplexed format, in which stream 1 is standard output and 2 is standard error.
func frame(stream byte, text string) []byte {
	if text == "" {
		return nil
	}
	return append(binary.BigEndian.AppendUint32([]byte{stream, 0, 0, 0}, uint32(len(text))), text...)
}

func (e *engine) execute(w http.ResponseWriter, r *http.Request, x *execution) error {
	_, _ = io.Copy(io.Discard, r.Body) // the options of a terminal
	result, err := e.container.Exec(r.Context(), x.Cmd...)
	if err != nil {
		return err
	}
	x.code = result.Code
	fmt.Fprintf(&e.notes, "exec %q: exit code %d\n", x.Cmd, x.code)
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return err
	}
	defer conn.Close()
	status := "200 OK"
	if r.Header.Get("Upgrade") != "" {
		status = "101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp"
	}
	_, err = fmt.Fprintf(conn, "HTTP/1.1 %s\r\nContent-Type: application/vnd.docker.raw-stream\r\n\r\n%s%s", status, frame(1, result.Stdout), frame(2, result.Stderr))
	return err
}

func (e *engine) streamLogs(w http.ResponseWriter, r *http.Request) {
	e.mu.Lock()
	c := e.container
	e.mu.Unlock()
	asked := func(name string) bool { yes, _ := strconv.ParseBool(r.URL.Query().Get(name)); return yes }
	w.Header().Set("Content-Type", "application/vnd.docker.multiplexed-stream")
	var sent [2]int
	for last := !asked("follow"); c != nil; {
		for i, text := range []string{c.Stdout(), c.Stderr()} {
			if asked([]string{"stdout", "stderr"}[i]) {
				_, _ = w.Write(frame(byte(i+1), text[sent[i]:])) // a failure ends the request's context
				sent[i] = len(text)
			}
		}
		_ = http.NewResponseController(w).Flush()
		if last {
			return
		}
		select {
		case <-r.Context().Done():
			return
		case <-c.Done():
			last = true
		case <-time.After(20 * time.Millisecond):
		}
	}
}
