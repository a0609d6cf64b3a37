// Command login has the parts of the suite "security" that are written in Go.
//
//	login franz-go|sarama|sarama-raw|kafka-go produce|consume   a client, as ../security/logins.sh describes them
//	login create TOPIC                                          such a client asks that very broker for a topic
//	login issuer ADDRESS                                        an OAuth server
//	login watch ADDRESS BROKER                                  a relay that tells what becomes of sessions
//	login misbehave BROKER principal|mechanism|late             a client that breaks a rule of sessions
package main

import (
	"fmt"
	"log"
	"os"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) < 3 {
		log.Fatal("want a command and its arguments; see go doc")
	}
	switch command, args := os.Args[1], os.Args[2:]; command {
	case "create":
		fmt.Println(newClient(command).create(args[0]))
	case "issuer":
		serveIssuer(args[0])
	case "watch":
		watch(args[0], args[1])
	case "misbehave":
		fmt.Println(misbehave(args[0], args[1]))
	case "franz-go":
		newClient(args[0]).franz()
	case "sarama":
		newClient(args[0]).sarama(1)
	case "sarama-raw":
		newClient(args[0]).sarama(0)
	case "kafka-go":
		newClient(args[0]).kafkaGo()
	default:
		log.Fatalf("no command %q", command)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}
