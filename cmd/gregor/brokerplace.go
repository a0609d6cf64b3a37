package main

import (
	"os"

	"github.com/gregor-kafka/gregor/internal/web"
	"github.com/spf13/cobra"
)

// brokerPlace says where a running broker is asked: by the socket in its data directory, or, where
// nothing is changed, by its gregor.http.listener.
type brokerPlace struct{ data, http, configFile string }

func (p *brokerPlace) dataFlag(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&p.data, "data", "d", "gregor-data", "data directory of the running broker, the first of its log.dirs")
}

func (p *brokerPlace) httpFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&p.http, "http", "", "ask gregor.http.listener at [https://]host:port instead")
	commandConfigFlag(cmd, &p.configFile)
}

func (p *brokerPlace) client() *web.Client { return web.NewSocketClient(p.data) }

// reader is client for commands that have httpFlag.
func (p *brokerPlace) reader() (*web.Client, error) {
	if p.http == "" {
		return p.client(), nil
	}
	access, err := web.ClientAccess(p.http, p.configFile, os.ReadFile)
	return web.NewHTTPClient(p.http, access), err
}
