// Package clientgate holds back the requests of clients until a broker is ready, while the requests of a recovery are
// served.
package clientgate
