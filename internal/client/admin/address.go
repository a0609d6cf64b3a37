package admin

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
)

// ParseAddresses normalizes bootstrap servers as people write them: in comma-separated lists, with spaces around them,
// and with a listener name in front, as in PLAINTEXT://host:9092. Like Kafka's clients, it ignores that name. An address
// without a port stays as it is, and means port 9092.
func ParseAddresses(lists ...string) (addresses []string, _ error) {
	for text := range strings.SplitSeq(strings.Join(lists, ","), ",") {
		address := strings.TrimSpace(text)
		if _, rest, ok := strings.Cut(address, "://"); ok {
			address = strings.TrimSuffix(rest, "/")
		}
		if address == "" {
			continue
		}
		if !validAddress(address) {
			return nil, fmt.Errorf("invalid broker address %q: want host:port", text)
		}
		addresses = append(addresses, address)
	}
	if addresses == nil {
		return nil, fmt.Errorf("invalid broker address %q: want host:port", strings.Join(lists, ","))
	}
	return addresses, nil
}

func validAddress(address string) bool {
	if _, err := netip.ParseAddr(strings.Trim(address, "[]")); err == nil {
		return true
	}
	if strings.ContainsAny(address, " /\"'") {
		return false
	}
	if !strings.Contains(address, ":") {
		return true
	}
	_, port, err := net.SplitHostPort(address)
	n, _ := strconv.ParseUint(port, 10, 17)
	return err == nil && n > 0 && n < 1<<16
}
