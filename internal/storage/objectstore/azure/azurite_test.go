package azure

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/httpstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
)

// TestAzurite needs the URL of an empty container on loopback in AZURITE_URL, and its secrets in AZURITE_KEY and AZURITE_SAS.
// "conformance/run tiered:azure" provides them.
func TestAzurite(t *testing.T) {
	if os.Getenv("AZURITE_URL") == "" {
		t.Skip("AZURITE_URL is not set")
	}
	withKey := openAzurite(t, (*config.Azure).SetAccountKey, "AZURITE_KEY")
	withSAS := openAzurite(t, (*config.Azure).SetSASToken, "AZURITE_SAS")
	t.Run("contract with the key", func(t *testing.T) { storetest.TestContract(t, withKey) })
	t.Run("contract with a SAS token", func(t *testing.T) { storetest.TestContract(t, withSAS) })
	t.Run("blocks with the key", func(t *testing.T) { replaceBlocks(t, withKey) })
	t.Run("blocks with a SAS token", func(t *testing.T) { replaceBlocks(t, withSAS) })
	t.Run("pages", func(t *testing.T) { listTwoPages(t, withKey) })
}

// openAzurite returns a store with blocks of 1,000 bytes, whose secret is in a variable.
func openAzurite(t *testing.T, setSecret func(*config.Azure, string) error, variable string) *Store {
	tier, err := config.ParseTierURL(os.Getenv("AZURITE_URL"))
	if err != nil || tier.Azure == nil || !strings.HasPrefix(tier.Azure.Endpoint, "http://127.0.0.1:") {
		t.Fatalf("AZURITE_URL: got %+v and %v, want a container with an endpoint on 127.0.0.1", tier, err)
	}
	if err := setSecret(tier.Azure, os.Getenv(variable)); err != nil || os.Getenv(variable) == "" {
		t.Fatalf("%s is missing or invalid: %v", variable, err)
	}
	tier.Azure.BlockSize = 1000
	store, err := New(*tier.Azure, httpstore.Env{Dial: new(net.Dialer).DialContext})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(store.Close)
	return store
}

// replaceBlocks replaces an object with versions around the size of a block. One has equal blocks, and one repeats the
// blocks that are already committed.
func replaceBlocks(t *testing.T, store *Store) {
	const key = "blocks/a b+c"
	for _, text := range []string{numbers(1000), numbers(1001), numbers(40_000), numbers(40_000), strings.Repeat("x", 3000), numbers(999)} {
		if err := storetest.Write(t.Context(), store, key, text); err != nil {
			t.Fatal(err)
		}
		for _, offset := range []int{0, 990} {
			if got, err := storetest.Read(t.Context(), store, key, int64(offset), -1); err != nil || got != text[offset:] {
				t.Errorf("at position %d of %d bytes: got %d bytes %.20q and %v", offset, len(text), len(got), got, err)
			}
		}
	}
	if err := store.Delete(t.Context(), key); err != nil {
		t.Error(err)
	}
}

func listTwoPages(t *testing.T, store *Store) {
	keys := make([]string, pageSize+5)
	for i := range keys {
		keys[i] = fmt.Sprintf("pages/a b+c/%04d", i)
	}
	write := func(ctx context.Context, i int) error { return storetest.Write(ctx, store, keys[i], "") }
	if err := httpstore.Concurrently(t.Context(), len(keys), 8, write); err != nil {
		t.Fatal(err)
	}
	var got []string
	err := store.List(t.Context(), "pages/a b+c/", func(o objectstore.Object) error {
		got = append(got, o.Key)
		return nil
	})
	slices.Sort(got)
	if err != nil || !slices.Equal(got, keys) {
		t.Errorf("got %d keys and %v, want the %d that were written", len(got), err, len(keys))
	}
	if err := store.Delete(t.Context(), keys...); err != nil {
		t.Error(err)
	}
}
