package schemaregistry_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"strings"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/schemaregistry"
	"github.com/gregor-kafka/gregor/vfs"
)

// A program starts a broker with a registry, and registers a schema. A test passes the same option to gregortest.NewBroker.
func ExampleListen() {
	options := gregor.Options{Listen: "127.0.0.1:0", DataDir: "/data", FS: vfs.NewMem()}
	schemaregistry.Listen("127.0.0.1:0")(&options)
	b, err := gregor.Start(context.Background(), options)
	if err != nil {
		log.Fatal(err)
	}
	defer b.Close(context.Background())

	resp, err := http.Post(b.RegistryURL()+"/subjects/orders-value/versions", "application/json", strings.NewReader(`{"schema": "\"string\""}`))
	if err != nil {
		log.Fatal(err)
	}
	defer resp.Body.Close()
	var registered struct{ ID, Version int }
	if err := json.NewDecoder(resp.Body).Decode(&registered); err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%+v\n", registered)
	// Output: {ID:1 Version:1}
}
