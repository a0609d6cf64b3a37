//go:build !linux

package testcluster

import "net"

// ReserveAddresses returns free loopback addresses. These systems cannot hold a port for another process, so a program
// could take one while its node is down.
func ReserveAddresses(count int) (addresses []string, release func(), _ error) {
	for range count {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, nil, err
		}
		defer l.Close()
		addresses = append(addresses, l.Addr().String())
	}
	return addresses, func() {}, nil
}
