package neterr

import (
	"io"
	"net"
	"os"
	"syscall"
	"testing"
)

func TestRealErrors(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	// The client's port is in use, so nothing else can listen on it.
	if _, err := net.Dial("tcp", client.LocalAddr().String()); !Refused(err) || Broken(err) {
		t.Errorf("dial without a listener: %v is not classified as refused", err)
	}
	server.Close()
	for err = nil; err == nil; { // the first write provokes a reset
		_, err = client.Write([]byte("x"))
	}
	if !Broken(err) || Refused(err) {
		t.Errorf("write to a closed connection: %v is not classified as broken", err)
	}
}

func TestUnixErrors(t *testing.T) {
	if err := os.NewSyscallError("write", syscall.EPIPE); !Broken(err) || Reset(err) {
		t.Errorf("%v is classified wrongly", err)
	}
	if !Refused(syscall.ECONNREFUSED) || !Reset(syscall.ECONNRESET) || Broken(io.EOF) || Broken(nil) {
		t.Error("an error of an in-memory network is classified wrongly")
	}
}
