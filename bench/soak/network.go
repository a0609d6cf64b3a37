//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// A network connects hosts that each have a network namespace with one TUN device and no other way out. It forwards IP
// packets between the devices, so the kernel's TCP sees real delay and loss, also on kernels without netem.
type network struct {
	devices []device

	degraded           atomic.Bool
	forwarded, dropped atomic.Int64 // while degraded
}

type device struct {
	ip   netip.Addr
	file *os.File
}

const mtu = 1500

// add moves a host into a new namespace and gives it an address.
func (n *network) add(h *host) error {
	h.ip = netip.AddrFrom4([4]byte{10, 89, 0, byte(len(n.devices) + 1)})
	return h.do(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("creating a network namespace, which needs root: %w", err)
		}
		fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
		if err != nil {
			return fmt.Errorf("opening /dev/net/tun: %w", err)
		}
		request, err := unix.NewIfreq("tun0")
		if err == nil {
			request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
			err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
		}
		if err != nil {
			unix.Close(fd)
			return fmt.Errorf("creating a TUN device: %w", err)
		}
		n.devices = append(n.devices, device{h.ip, os.NewFile(uintptr(fd), "tun0")})
		ip := exec.Command("ip", "-batch", "-")
		ip.Stdin = strings.NewReader(fmt.Sprintf("link set lo up\naddress add %v/24 dev tun0\nlink set tun0 mtu %d up\n", h.ip, mtu))
		if out, err := ip.CombinedOutput(); err != nil {
			return fmt.Errorf("configuring the TUN device with ip: %w: %s", err, out)
		}
		return nil
	})
}

// forward starts the forwarding, which lasts as long as the program. All hosts must have been added.
func (n *network) forward() {
	type packet struct {
		to   *os.File
		data []byte
		due  time.Time
	}
	for i, from := range n.devices {
		inFlight := make(chan packet, 10_000)
		go func() {
			for p := range inFlight {
				time.Sleep(time.Until(p.due))
				p.to.Write(p.data) // a failure is one more lost packet
			}
		}()
		go func() {
			defer close(inFlight)
			random, buffer := rand.New(rand.NewPCG(*seed, uint64(i))), make([]byte, mtu)
			for {
				size, err := from.file.Read(buffer)
				if err != nil {
					return
				}
				p := packet{to: n.destination(buffer[:size]), data: slices.Clone(buffer[:size])}
				switch {
				case p.to == nil:
				case !n.degraded.Load():
					inFlight <- p
				case random.Float64() < *netLoss:
					n.dropped.Add(1)
				default:
					n.forwarded.Add(1)
					p.due = time.Now().Add(*netDelay)
					inFlight <- p
				}
			}
		}()
	}
}

// destination returns the device of the host to which an IPv4 packet is addressed, or nil.
func (n *network) destination(packet []byte) *os.File {
	if len(packet) < 20 || packet[0]>>4 != 4 {
		return nil
	}
	for _, d := range n.devices {
		if d.ip == netip.AddrFrom4([4]byte(packet[16:20])) {
			return d.file
		}
	}
	return nil
}

// degradeNetwork delays and drops the packets between the nodes.
func degradeNetwork(ctx context.Context, c *cluster, l *load) (string, error) {
	c.network.degraded.Store(true)
	<-ctx.Done()
	c.network.degraded.Store(false)
	retransmitted := 0
	for _, n := range c.nodes {
		count, err := retransmissions(n)
		if err != nil {
			return "", err
		}
		retransmitted += count
	}
	dropped, median := c.network.dropped.Load(), l.medianLatency()
	observed := fmt.Sprintf("%d packets delayed by %v, %d dropped, %d TCP segments retransmitted", c.network.forwarded.Load(), *netDelay, dropped, retransmitted)
	if *netLoss > 0 && (dropped == 0 || retransmitted == 0) || median < 2**netDelay {
		return "", fmt.Errorf("%s, and the median produce latency was %v", observed, median)
	}
	return observed, nil
}

// retransmissions returns the number of TCP segments that the kernel has retransmitted in a node's namespace.
func retransmissions(n *node) (int, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/snmp", n.process.Process.Pid))
	if err != nil {
		return 0, err
	}
	var rows [][]string // the names, then the values
	for line := range strings.Lines(string(b)) {
		if strings.HasPrefix(line, "Tcp:") {
			rows = append(rows, strings.Fields(line))
		}
	}
	if len(rows) != 2 || !slices.Contains(rows[0], "RetransSegs") {
		return 0, errors.New("/proc/net/snmp has no RetransSegs")
	}
	return strconv.Atoi(rows[1][slices.Index(rows[0], "RetransSegs")])
}
