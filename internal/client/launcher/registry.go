package launcher

import (
	"io"
	"net"
)

// forwardToRegistries passes each connection of a listener to the first registry that accepts it, until the listener is closed.
// A test's serializers thus survive the loss of any node, although many take only one URL.
func forwardToRegistries(l net.Listener, registries []string) {
	for {
		client, err := l.Accept()
		if err != nil {
			return
		}
		go forward(client, registries)
	}
}

// forward returns when either side has closed its connection.
func forward(client net.Conn, registries []string) {
	defer client.Close()
	for _, address := range registries {
		registry, err := net.Dial("tcp", address)
		if err != nil {
			continue
		}
		go func() {
			_, _ = io.Copy(registry, client)
			registry.Close()
		}()
		_, _ = io.Copy(client, registry)
		return
	}
}
