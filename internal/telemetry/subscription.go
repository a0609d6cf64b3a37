package telemetry

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"log/slog"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// defaultInterval is the push interval of a client without a subscription. As in Kafka, it is also the longest one.
const defaultInterval = 5 * time.Minute

// allMetrics subscribes to every metric.
const allMetrics = "*"

// A Client is the sender of a request.
type Client struct {
	Instance                  uuid.UUID
	ID                        string
	Software, SoftwareVersion string
	Address                   netip.AddrPort
	Principal                 string
}

// property returns the value that a subscription's match compares with its pattern.
func (c *Client) property(name string) string {
	switch name {
	case "client_instance_id":
		return c.Instance.String()
	case "client_id":
		return c.ID
	case "client_software_name":
		return c.Software
	case "client_software_version":
		return c.SoftwareVersion
	case "client_source_address":
		return javaAddress(c.Address.Addr())
	case "client_source_port":
		return strconv.Itoa(int(c.Address.Port()))
	}
	return ""
}

// javaAddress formats an address as Java does, which never shortens IPv6 with "::".
func javaAddress(a netip.Addr) string {
	if !a.IsValid() {
		return ""
	} else if a.Is4() {
		return a.String()
	}
	b := a.As16()
	groups := make([]string, 8)
	for i := range groups {
		groups[i] = strconv.FormatUint(uint64(binary.BigEndian.Uint16(b[2*i:])), 16)
	}
	return strings.Join(groups, ":")
}

// A Subscription is what one client is asked to push: the union of the configured subscriptions that match it.
type Subscription struct {
	ID       int32
	Metrics  []string // prefixes of names, or only allMetrics
	Interval time.Duration
}

func (s *Subscription) wants(metric string) bool {
	return slices.ContainsFunc(s.Metrics, func(prefix string) bool { return prefix == allMetrics || strings.HasPrefix(metric, prefix) })
}

// A rule is a configured subscription.
type rule struct {
	metrics  []string
	interval time.Duration
	match    map[string]*regexp.Regexp // by property
}

func parseRule(configs map[string]string) (rule, error) {
	r := rule{metrics: config.SplitList(configs["metrics"]), interval: defaultInterval, match: map[string]*regexp.Regexp{}}
	if ms, err := strconv.ParseInt(strings.TrimSpace(configs["interval.ms"]), 10, 32); err == nil && ms > 0 {
		r.interval = time.Duration(ms) * time.Millisecond
	}
	for _, item := range config.SplitList(configs["match"]) {
		property, pattern, _ := strings.Cut(item, "=")
		compiled, err := regexp.Compile(strings.TrimSpace(pattern))
		if err != nil {
			return r, fmt.Errorf("match %s: %w", item, err)
		}
		compiled.Longest() // so that matches finds a match of the whole value if there is one
		r.match[strings.TrimSpace(property)] = compiled
	}
	return r, nil
}

func (r *rule) matches(c *Client) bool {
	for property, pattern := range r.match {
		text := c.property(property)
		if at := pattern.FindStringIndex(text); at == nil || at[0] != 0 || at[1] != len(text) {
			return false
		}
	}
	return true
}

// subscriptionOf combines the rules that match a client. The ID depends only on the result and the instance, so a client
// can push to any broker.
func subscriptionOf(rules []rule, c *Client) Subscription {
	s := Subscription{Interval: defaultInterval}
	for i := range rules {
		if r := &rules[i]; r.matches(c) {
			s.Metrics, s.Interval = append(s.Metrics, r.metrics...), min(s.Interval, r.interval)
		}
	}
	slices.Sort(s.Metrics)
	if s.Metrics = slices.Compact(s.Metrics); slices.Contains(s.Metrics, allMetrics) {
		s.Metrics = []string{allMetrics}
	}
	s.ID = int32(crc32.ChecksumIEEE(fmt.Appendf(nil, "%q %d %s", s.Metrics, s.Interval, c.Instance)))
	return s
}

// A ruleCache holds the rules in the latest metadata that a request has used.
type ruleCache struct {
	mu      sync.Mutex
	offset  int64
	configs map[string]map[string]string // by subscription name; nil before the first use
	rules   []rule
}

// get returns the rules in img, and whether img has any subscription. The result must not be modified.
func (c *ruleCache) get(img *metadata.Image, logger *slog.Logger) (rules []rule, configured bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.configs != nil && c.offset >= img.Offset {
		return c.rules, len(c.configs) > 0
	}
	configs := map[string]map[string]string{}
	for resource, values := range img.ConfigResources() {
		if resource.Type == metadata.ResourceClientMetrics {
			configs[resource.Name] = values
		}
	}
	if !maps.EqualFunc(configs, c.configs, maps.Equal) {
		c.rules = nil
		for name, values := range configs {
			if r, err := parseRule(values); err == nil {
				c.rules = append(c.rules, r)
			} else {
				logger.Warn("client metrics subscription matches no client, because its pattern is not in RE2 syntax", "subscription", name, "err", err)
			}
		}
	}
	c.offset, c.configs = img.Offset, configs
	return c.rules, len(configs) > 0
}
