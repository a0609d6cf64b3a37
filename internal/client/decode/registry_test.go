package decode

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"

	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/client/typed"
	"github.com/gregor-kafka/gregor/internal/schema"
)

type registryDocument struct {
	Schema     string              `json:"schema"`
	SchemaType string              `json:"schemaType"`
	References []registryReference `json:"references"`
}

type registryReference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

func (d registryDocument) compile(key schemaKey, dependencies ...schemas.Dependency) (registrySchema, error) {
	return (&registryBundle{key.id, &schemas.Schema{Text: d.Schema, Type: schema.Type(d.SchemaType)}, dependencies}).compile()
}

func keyOf(id int32) schemaKey { return schemaKey{id: schema.Identifier{ID: id}} }

const registryUser = "alice:s3cret%2F@"

// mockRegistry serves handler under /sr with basic authentication, and returns a catalog for it.
func mockRegistry(t *testing.T, handler http.HandlerFunc) (*Catalog, *httptest.Server) {
	server := httptest.NewServer(http.StripPrefix("/sr", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "alice" || password != "s3cret/" {
			http.Error(w, "wrong password "+password, http.StatusUnauthorized)
			return
		}
		handler(w, r)
	})))
	t.Cleanup(server.Close)
	return openRegistry(t, server, registryUser), server
}

func openRegistry(t *testing.T, server *httptest.Server, user string) *Catalog {
	c, err := Open(Sources{RegistryURL: "http://" + user + server.Listener.Addr().String() + "/sr/"})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestRegistry(t *testing.T) {
	const nested = `syntax = "proto3"; message A { map<string,int32> m = 1; message B { int32 b = 1; } }
		message C { repeated MEntry m = 1; message MEntry { option map_entry = true; string key = 1; int32 value = 2; } message D { int32 d = 1; } }`
	order := registryDocument{readFile(t, "testdata/avro/order.avsc"), "", []registryReference{{"shop.Customer", "customer", 2}}}
	documents := map[string]registryDocument{
		"/schemas/ids/1":                order,
		"/subjects/order/versions/1":    order,
		"/subjects/customer/versions/2": {readFile(t, "testdata/avro/customer.avsc"), "AVRO", []registryReference{{"shop.Order", "order", 1}}},
		"/schemas/ids/2": {readFile(t, "testdata/proto/shop/v1/order.proto"), "PROTOBUF",
			[]registryReference{{"common/money.proto", "common/money.proto", 1}}},
		"/subjects/common%2Fmoney.proto/versions/1": {readFile(t, "testdata/proto/common/money.proto"), "PROTOBUF", nil},
		"/schemas/ids/3": {`{"type":"object"}`, "JSON", nil},
		"/schemas/ids/4": {nested, "PROTOBUF", nil},
		"/schemas/ids/5": {`"bytes"`, "", nil},
		"/schemas/ids/6": {"x", "THRIFT", nil},
		"/schemas/ids/7": {`"X"`, "", []registryReference{{"X", "gone", 1}}},
	}
	var requests atomic.Int32
	c, _ := mockRegistry(t, func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		if document, ok := documents[r.URL.EscapedPath()]; ok {
			_ = json.NewEncoder(w).Encode(document)
		} else {
			http.NotFound(w, r)
		}
	})
	for range 2 {
		requests.Store(0)
		for _, r := range []struct {
			data         []byte
			schema, want string
		}{
			{framed(1, avroOrder()), "avro shop.Order (ID 1)", avroOrderJSON},
			{framed(2, zigzag(0), protoOrder()), "protobuf shop.v1.Order (ID 2)", protoOrderJSON},
			{framed(2, zigzag(1, 1), wire(11, "a")), "protobuf shop.v1.Event (ID 2)", `{"text":"a"}`},
			{framed(3, []byte(`{"a":1.10}`)), "json ID 3", `{"a":1.10}`},
			{framed(4, zigzag(2, 0, 0)), "protobuf A.B (ID 4)", `{"b":0}`},
			{framed(4, zigzag(2, 0, 1)), "protobuf A.B (ID 4)", `{"b":0}`},
			{framed(4, zigzag(1, 1), wire(1, wire(1, "k", 2, 1))), "protobuf C (ID 4)", `{"m":{"k":1}}`},
			{framed(4, zigzag(2, 1, 1)), "protobuf C.D (ID 4)", `{"d":0}`},
			{framed(5, []byte("a")), "avro ID 5", `"YQ=="`},
			{[]byte("{}"), "json ", "{}"},
		} {
			v := decodeAs(t, c, "auto", r.data)
			wantJSON(t, v, r.want)
			if v.Format+" "+v.Schema != r.schema {
				t.Errorf("got %s %s, want %s", v.Format, v.Schema, r.schema)
			}
		}
		wantFailure(t, decodeAs(t, c, "auto", framed(1, []byte{1})), "cannot decode as avro shop.Order (ID 1)")
		wantFailure(t, decodeAs(t, c, "auto", framed(2, zigzag(1, 3))), "no message with the indexes [3]")
		wantFailure(t, decodeAs(t, c, "auto", framed(2, zigzag(1<<30))), "invalid Protobuf message indexes")
		wantFailure(t, decodeAs(t, c, "auto", framed(3, []byte("{"))), "invalid JSON")
		wantFailure(t, decodeAs(t, c, "auto", framed(6)), `unsupported schema type "THRIFT"`)
		wantFailure(t, decodeAs(t, c, "auto", framed(7)), `version 1 of subject "gone": HTTP 404`)
		wantFailure(t, decodeAs(t, c, "auto", framed(99)), "cannot get schema 99 from the registry: HTTP 404 Not Found")
		wantFailure(t, decodeAs(t, c, "registry", framed(0)), "does not start with the magic byte")
	}
	if n := requests.Load(); n != 0 {
		t.Errorf("%d requests for cached schemas and failures", n)
	}
}

func TestMisbehavingRegistry(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("followed a redirect to another server") }))
	defer other.Close()
	c, server := mockRegistry(t, func(w http.ResponseWriter, r *http.Request) {
		switch strings.TrimPrefix(r.URL.Path, "/schemas/ids/") {
		case "1":
			http.Redirect(w, r, "/sr/moved", http.StatusTemporaryRedirect)
		case "/moved":
			fmt.Fprint(w, `{"schema":"\"int\""}`)
		case "2":
			http.Redirect(w, r, other.URL+"/s3cret", http.StatusFound)
		case "3":
			http.Redirect(w, r, "/sr/schemas/ids/3", http.StatusFound)
		case "4":
			fmt.Fprint(w, strings.Repeat(" ", schemas.ResponseMax+1))
		case "5":
			fmt.Fprint(w, "<html>s3cret")
		case "6":
			http.Error(w, "alice s3cret", http.StatusInternalServerError)
		case "8":
			<-r.Context().Done()
		default:
			document := registryDocument{Schema: `"int"`}
			for i := range schema.ReferencesMax + 1 {
				document.References = append(document.References, registryReference{"n", "s", i})
			}
			_ = json.NewEncoder(w).Encode(document)
		}
	})
	wantSafeFailure := func(c *Catalog, id int, want string) {
		t.Helper()
		v := decodeAs(t, c, "auto", framed(id))
		wantFailure(t, v, want)
		if strings.Contains(v.Error, "s3cret") || strings.Contains(v.Error, "alice") {
			t.Errorf("credentials in %q", v.Error)
		}
	}
	wantJSON(t, decodeAs(t, c, "auto", framed(1, zigzag(5))), "5")
	wantSafeFailure(c, 2, "redirects to another server")
	wantSafeFailure(c, 3, "redirects more than 3 times")
	wantSafeFailure(c, 4, "larger than")
	wantSafeFailure(c, 5, "not a schema")
	wantSafeFailure(c, 6, "HTTP 500")
	wantSafeFailure(c, 7, "more than 1000 references")
	wantSafeFailure(openRegistry(t, server, "alice:s3cret-old@"), 1, "HTTP 401 Unauthorized; check the user and password")

	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	if _, err := c.registry.fetch(ctx, keyOf(8)); !errors.As(err, new(schemas.UnavailableError)) || !strings.Contains(err.Error(), "did not respond in time") {
		t.Errorf("got %v", err)
	}
	broken, _ := mockRegistry(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	wantSafeFailure(broken, 1, "request to 127.0.0.1")
}

func TestInvalidRegistryURLsAreNotQuoted(t *testing.T) {
	for _, address := range []string{
		"alice:s3cret@registry", "ftp://alice:s3cret@registry", "http://alice:s3cret@", "http://alice:s3cret%zz@registry",
		"http://alice:s3cret/x@registry", "http://alice:1/s3cret@registry", "http://alice:1#s3cret@registry", "http://alice:?s3cret@registry",
	} {
		if _, err := Open(Sources{RegistryURL: address}); err == nil || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s: got %v", address, err)
		}
	}
}

// countingRegistry returns a registry without a network, and the number of its fetches.
func countingRegistry(fetch func(ctx context.Context, id int32) (registrySchema, error)) (*registry, *atomic.Int32) {
	count := new(atomic.Int32)
	return newRegistry(func(ctx context.Context, key schemaKey) (registrySchema, error) {
		count.Add(1)
		return fetch(ctx, key.id.ID)
	}), count
}

func TestConcurrentCallersShareOneLookup(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		r, count := countingRegistry(func(ctx context.Context, _ int32) (registrySchema, error) {
			<-release
			return registrySchema{size: 1}, ctx.Err()
		})
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := r.schema(canceled, keyOf(1)); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v", err)
		}
		var callers sync.WaitGroup
		for range 20 {
			callers.Go(func() {
				if s, err := r.schema(t.Context(), keyOf(1)); err != nil || s.size != 1 {
					t.Errorf("got %+v, %v", s, err)
				}
			})
		}
		synctest.Wait()
		close(release)
		callers.Wait()
		if count.Load() != 1 {
			t.Errorf("%d fetches", count.Load())
		}
	})
}

func TestFailedLookupsAreLimitedAndRetried(t *testing.T) {
	for name, c := range map[string]struct {
		fetch   func(context.Context) error
		fetches int32
		wait    time.Duration
	}{
		"unknown IDs": {func(context.Context) error { return errors.New("404") }, registryFailuresMax, 0},
		"no response": {func(ctx context.Context) error { <-ctx.Done(); return schemas.UnavailableError{Err: ctx.Err()} }, 1, registryTimeout},
	} {
		bubble.Test(t, func(t *testing.T) {
			healthy := false
			r, count := countingRegistry(func(ctx context.Context, _ int32) (registrySchema, error) {
				if healthy {
					return registrySchema{}, nil
				}
				return registrySchema{}, c.fetch(ctx)
			})
			start := time.Now()
			for id := range int32(5000) {
				if _, err := r.schema(t.Context(), keyOf(id)); err == nil {
					t.Fatalf("%s: found %d", name, id)
				}
			}
			if count.Load() != c.fetches || time.Since(start) != c.wait {
				t.Errorf("%s: %d fetches in %v", name, count.Load(), time.Since(start))
			}
			healthy = true
			time.Sleep(registryRetry)
			if _, err := r.schema(t.Context(), keyOf(0)); err != nil {
				t.Errorf("%s: after recovery: %v", name, err)
			}
		})
	}
}

// Keys from LongSerializer look like schema IDs. Their failed lookups do not suspend those of values or of other topics.
func TestFailedLookupsSpoilOnlyTheirOrigin(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, count := countingRegistry(func(_ context.Context, id int32) (registrySchema, error) {
			if id > 2 {
				return registrySchema{}, errors.New("404")
			}
			return registryDocument{Schema: `"int"`}.compile(keyOf(id))
		})
		d := &Decoder{registry: r}
		for id := range 2 * registryFailuresMax {
			wantFailure(t, decodeKey(d, "days", framed(100_000+id, []byte("abc"))), "if the key is a number, use the format int64")
		}
		wantJSON(t, decodeValue(d, "days", nil, framed(1, zigzag(7))), "7")
		wantJSON(t, decodeKey(d, "other", framed(2, zigzag(7))), "7")
		if count.Load() != registryFailuresMax+2 {
			t.Errorf("%d fetches", count.Load())
		}
	})
}

func TestRegistryCacheIsLimited(t *testing.T) {
	for size, want := range map[int]int{1: registryCacheEntries, registryCacheSize / 4: 4} {
		r, count := countingRegistry(func(context.Context, int32) (registrySchema, error) { return registrySchema{size: size}, nil })
		const ids = 2 * registryCacheEntries
		for id := range int32(ids) {
			_, _ = r.schema(t.Context(), keyOf(id))
			_, _ = r.schema(t.Context(), keyOf(0)) // stays cached because it is in use
		}
		if len(r.lookups) != want || count.Load() != ids {
			t.Errorf("size %d: %d entries after %d fetches", size, len(r.lookups), count.Load())
		}
	}
}

func FuzzRegistrySchema(f *testing.F) {
	f.Add("PROTOBUF", readFile(f, "testdata/proto/shop/v1/order.proto"), readFile(f, "testdata/proto/common/money.proto"), zigzag(0, protoOrder()))
	f.Add("PROTOBUF", proto2Schema, "", zigzag(2, 0, 0, wire(1, wire(1, 1))))
	f.Add("PROTOBUF", `edition = "2023"; message E { E e = 1 [features.message_encoding = DELIMITED]; }`, "", []byte{0, 1<<3 | 3, 1<<3 | 4})
	f.Add("AVRO", readFile(f, "testdata/avro/order.avsc"), readFile(f, "testdata/avro/customer.avsc"), avroOrder())
	f.Add("JSON", "{}", "", []byte("[1]"))
	f.Fuzz(func(t *testing.T, kind, text, reference string, payload []byte) {
		money := schemas.Dependency{Name: "common/money.proto", Schema: &schemas.Schema{Text: reference}}
		if s, err := (registryDocument{Schema: text, SchemaType: kind}).compile(keyOf(1), money); err == nil {
			data := framed(1, payload)
			checked(t, data, s.decode(new(typed.Builder), data, payload))
		}
	})
}
