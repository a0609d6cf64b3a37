package web

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
)

// SocketName is the name of the Unix socket in the first log directory of a running broker.
const SocketName = checkpoint.Socket

// A SocketPathError reports a Unix socket path that is longer than the operating system allows.
type SocketPathError struct {
	Path string
	Max  int
}

func (e *SocketPathError) Error() string {
	return fmt.Sprintf("%s: Unix socket path is too long (%d bytes, limit %d); use a shorter path to the log directory", e.Path, len(e.Path), e.Max)
}

// socketPath returns the path of the socket in a log directory.
func socketPath(dir string) (string, error) {
	path := filepath.Join(dir, SocketName)
	if most := len(syscall.RawSockaddrUnix{}.Path) - 1; len(path) > most {
		return "", &SocketPathError{path, most}
	}
	return path, nil
}

// listenSocket listens on the socket in dir, replacing a stale socket.
func listenSocket(dir string) (net.Listener, *socketFile, error) {
	path, err := socketPath(dir)
	if err != nil {
		return nil, nil, err
	}
	switch old, err := os.Lstat(path); {
	case err == nil && old.Mode().Type() != fs.ModeSocket:
		return nil, nil, fmt.Errorf("%s exists and is not a socket", path)
	case err == nil:
		if err := os.Remove(path); err != nil {
			return nil, nil, err
		}
	case !errors.Is(err, fs.ErrNotExist):
		return nil, nil, err
	}
	config := net.ListenConfig{Control: restrictDescriptor}
	l, err := config.Listen(context.Background(), "unix", path)
	if err != nil {
		return nil, nil, err
	}
	l.(*net.UnixListener).SetUnlinkOnClose(false)
	file := &socketFile{path: path}
	if err = restrictSocket(path); err == nil {
		file.info, err = os.Lstat(path)
	}
	if err != nil {
		return nil, nil, errors.Join(err, l.Close(), os.Remove(path))
	}
	return l, file, nil
}

// isServed reports whether the socket in dir may belong to a running process. Only a missing file or a refused connection
// proves that it does not.
func isServed(dir string) bool {
	path := filepath.Join(dir, SocketName)
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		return false
	}
	conn, err := new(net.Dialer).DialContext(context.Background(), "unix", path)
	if err == nil {
		conn.Close()
	}
	return !errors.Is(err, syscall.ECONNREFUSED)
}

// A socketFile identifies a socket file that this server created.
type socketFile struct {
	path string
	info fs.FileInfo
}

// exists reports whether the file has been neither removed nor replaced.
func (f *socketFile) exists() bool {
	now, err := os.Lstat(f.path)
	return err == nil && os.SameFile(now, f.info)
}

// remove deletes the socket file, unless another server has replaced it.
func (f *socketFile) remove() error {
	now, err := os.Lstat(f.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !os.SameFile(now, f.info):
		return nil
	}
	return os.Remove(f.path)
}
