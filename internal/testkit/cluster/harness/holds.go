package harness

import (
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/hold"
)

// WantHolds checks the codes and scopes of the holds, such as "disk-lost t-0", and returns the holds.
func (c *TestCluster) WantHolds(want ...string) []hold.Hold {
	c.Helper()
	list, err := c.Operator(1).ListHolds(c.Context())
	c.Must(err)
	var got []string
	for _, h := range list {
		got = append(got, fmt.Sprint(h.Code, " ", h.Scope()))
	}
	if !slices.Equal(got, want) {
		c.Fatalf("got the holds %q, want %q: %+v", got, want, list)
	}
	return list
}

// TryAccept accepts all holds after WantHolds.
func (c *TestCluster) TryAccept(want ...string) error {
	c.Helper()
	_, err := c.Operator(1).AcceptHolds(c.Context(), c.WantHolds(want...))
	return err
}
