package testcluster

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// ReserveAddresses returns free loopback addresses. Until release is called, the kernel does not choose their ports for
// anyone else, so a stopped node can return while other tests run. Each port has a socket that is bound but does not
// listen: connections are refused, and SO_REUSEADDR lets a node listen beside it.
func ReserveAddresses(count int) (addresses []string, release func(), _ error) {
	var sockets []int
	release = func() {
		for _, fd := range sockets {
			unix.Close(fd)
		}
	}
	for range count {
		fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
		var port int
		if err == nil {
			sockets = append(sockets, fd)
			port, err = bindFreePort(fd)
		}
		if err != nil {
			release()
			return nil, nil, err
		}
		addresses = append(addresses, fmt.Sprintf("127.0.0.1:%d", port))
	}
	return addresses, release, nil
}

func bindFreePort(fd int) (int, error) {
	if err := unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		return 0, err
	}
	address, err := unix.Getsockname(fd)
	if err != nil {
		return 0, err
	}
	return address.(*unix.SockaddrInet4).Port, unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)
}
