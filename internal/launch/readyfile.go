package launch

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
)

// Readiness is the content of a ready file.
type Readiness struct {
	BootstrapServers string      `json:"bootstrapServers"` // comma-separated; empty on a dedicated controller
	ClusterID        string      `json:"clusterId"`
	PID              int         `json:"pid"`
	HTTPAddress      string      `json:"httpAddress,omitempty"` // of the first node
	RegistryURL      string      `json:"registryUrl,omitempty"` // of the first node
	LogFile          string      `json:"logFile,omitempty"`     // only from gregor launch
	Nodes            []ReadyNode `json:"nodes"`

	// Only from gregor launch.
	Listeners      map[string]string `json:"listeners,omitempty"` // the bootstrap servers by listener name
	CAFile         string            `json:"caFile,omitempty"`
	ClientCertFile string            `json:"clientCertFile,omitempty"`
}

// A ReadyNode is one node in a ready file.
type ReadyNode struct {
	NodeID            int32    `json:"nodeId"`
	Address           string   `json:"address"`
	SecurityProtocol  string   `json:"securityProtocol"`
	ControllerAddress string   `json:"controllerAddress,omitempty"`
	HTTPAddress       string   `json:"httpAddress,omitempty"`
	RegistryURL       string   `json:"registryUrl,omitempty"`
	DataDirs          []string `json:"dataDirs"`
	PID               int      `json:"pid,omitempty"` // only from gregor launch, while the node runs
}

// ReadinessOf describes the running nodes of this process.
func ReadinessOf(nodes ...*gregor.Broker) Readiness {
	r := Readiness{ClusterID: nodes[0].ClusterID(), PID: os.Getpid(), HTTPAddress: nodes[0].HTTPAddr(), RegistryURL: nodes[0].RegistryURL()}
	var servers []string
	for _, b := range nodes {
		r.Nodes = append(r.Nodes, ReadyNode{
			NodeID: b.NodeID(), Address: b.AdvertisedAddr(), SecurityProtocol: b.SecurityProtocol(), ControllerAddress: b.ControllerAddr(),
			HTTPAddress: b.HTTPAddr(), RegistryURL: b.RegistryURL(), DataDirs: b.DataDirs(),
		})
		if b.ServesClients() {
			servers = append(servers, b.AdvertisedAddr())
		}
	}
	r.BootstrapServers = strings.Join(servers, ",")
	return r
}

// A ReadyFile tells another program that this process serves clients, with one line of JSON.
type ReadyFile interface {
	// Write writes the line. It is called at most once, and does not wait for a reader.
	Write(Readiness) error
	// Close removes a regular file, and gives the reader of a pipe the end of the file.
	Close() error
}

// IsStdout reports whether the name of a ready file stands for standard output.
func IsStdout(name string) bool { return name == "-" || descriptorOf(name) == 1 }

// descriptorOf returns the file descriptor that a name stands for, or -1.
func descriptorOf(name string) int {
	if fd, ok := map[string]int{"/dev/stdin": 0, "/dev/stdout": 1, "/dev/stderr": 2}[name]; ok {
		return fd
	}
	for _, dir := range []string{"/dev/fd/", "/proc/self/fd/"} {
		if number, ok := strings.CutPrefix(name, dir); ok {
			if fd, err := strconv.ParseUint(number, 10, 31); err == nil {
				return int(fd)
			}
		}
	}
	return -1
}

// OpenReadyFile checks that a ready file can be written, and removes a stale one. Descriptors are used directly, because
// a socket cannot be opened through /dev/fd, and a file that is opened there would lose its position.
func OpenReadyFile(name string, stdout, stderr io.Writer) (ReadyFile, error) {
	switch fd := descriptorOf(name); {
	case IsStdout(name):
		return &readyStream{out: stdout}, nil
	case fd == 2:
		return &readyStream{out: stderr}, nil
	case fd >= 0:
		f, err := inheritedFile(fd, name)
		if err != nil {
			return nil, err
		}
		return &readyStream{out: f, file: f}, nil
	}
	switch info, err := os.Stat(name); {
	case err != nil, info.Mode().IsRegular():
		return openReadyRegular(name)
	case info.IsDir():
		return nil, errors.New("it is a directory")
	case info.Mode()&fs.ModeNamedPipe != 0:
		if f, err := openWithoutWaiting(name); err == nil {
			return &readyStream{out: f, file: f}, nil
		} else if !errors.Is(err, syscall.ENXIO) {
			return nil, err
		}
		return &readyFIFO{name: name}, nil
	}
	f, err := openWithoutWaiting(name)
	if err != nil {
		return nil, err
	}
	return &readyStream{out: f, file: f}, nil
}

// openWithoutWaiting fails with ENXIO for a FIFO that has no reader.
func openWithoutWaiting(name string) (*os.File, error) {
	return os.OpenFile(name, os.O_WRONLY|syscall.O_NONBLOCK, 0)
}

// A readyStream is a pipe, a socket or a device that is open.
type readyStream struct {
	out  io.Writer
	file *os.File // nil if out must stay open
}

func (s *readyStream) Write(r Readiness) error {
	return errors.Join(json.NewEncoder(s.out).Encode(r), s.Close())
}

func (s *readyStream) Close() error {
	f := s.file
	s.file = nil
	if f == nil {
		return nil
	}
	return f.Close()
}

// readerPollInterval is how often a FIFO is checked for a reader. A blocking open could not be interrupted.
const readerPollInterval = 10 * time.Millisecond

// A readyFIFO is a named pipe that had no reader at startup.
type readyFIFO struct {
	name    string
	cancel  context.CancelFunc // nil before Write
	writing sync.WaitGroup
}

func (p *readyFIFO) Write(r Readiness) error {
	var ctx context.Context
	ctx, p.cancel = context.WithCancel(context.Background())
	p.writing.Go(func() {
		for {
			f, err := openWithoutWaiting(p.name)
			if err == nil {
				_ = (&readyStream{out: f, file: f}).Write(r) // fails only if the reader has left
			}
			if !errors.Is(err, syscall.ENXIO) || backoff.Sleep(ctx, readerPollInterval) != nil {
				return
			}
		}
	})
	return nil
}

func (p *readyFIFO) Close() error {
	if p.cancel != nil {
		p.cancel()
		p.writing.Wait()
	}
	if f, err := openWithoutWaiting(p.name); err == nil { // a reader is waiting
		return f.Close()
	}
	return nil
}

// A readyRegular is a regular file, which appears with its whole content.
type readyRegular struct {
	name    string
	written fs.FileInfo // nil before Write
}

func openReadyRegular(name string) (ReadyFile, error) {
	file := &readyRegular{name: name}
	f, err := file.createTemp()
	if err != nil {
		return nil, err
	}
	if err := errors.Join(f.Close(), os.Remove(f.Name())); err != nil {
		return nil, err
	}
	if err := os.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return file, nil
}

func (r *readyRegular) createTemp() (*os.File, error) {
	dir := filepath.Dir(r.name)
	f, err := os.CreateTemp(dir, ".gregor-ready-")
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, fmt.Errorf("cannot create a file in %s: %w", dir, failed.Err)
	}
	return f, err
}

func (r *readyRegular) Write(readiness Readiness) error {
	f, err := r.createTemp()
	if err != nil {
		return err
	}
	_ = f.Chmod(filemode.ReadyFile) // for a reader outside a container; some file systems have no modes
	err = json.NewEncoder(f).Encode(readiness)
	info, statErr := f.Stat()
	if err = errors.Join(err, statErr, f.Close()); err == nil {
		err = os.Rename(f.Name(), r.name)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	r.written = info
	return nil
}

// Close removes the file, unless another process has replaced it. The time is compared too, because inodes are reused.
func (r *readyRegular) Close() error {
	if now, err := os.Lstat(r.name); err == nil && r.written != nil && os.SameFile(now, r.written) && now.ModTime().Equal(r.written.ModTime()) {
		return os.Remove(r.name)
	}
	return nil
}
