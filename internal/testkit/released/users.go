package released

import (
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// requestAs sends one request to the SASL listener of node 1.
func (c *Client) requestAs(mechanism sasl.Mechanism, req kmsg.Request) (kmsg.Response, error) {
	kafka := c.open(kgo.SeedBrokers(c.address(1, SASLPortOffset)), kgo.SASL(mechanism))
	defer kafka.Close()
	return kafka.SeedBrokers()[0].Request(c.ctx, req)
}

// callAsUser sends a request with the password of user, because requests for tokens need an authenticated client.
func (c *Client) callAsUser(req kmsg.Request) (resp kmsg.Response) {
	c.await(kmsg.NameForKey(req.Key()), func() (err error) {
		resp, err = c.requestAs(scram.Auth{User: user, Pass: password}.AsSha256Mechanism(), req)
		return err
	})
	c.must(errorIn(resp))
	return resp
}

func (c *Client) writeToken() {
	c.callAsUser(&kmsg.CreateDelegationTokenRequest{MaxLifetimeMillis: -1})
}

func (c *Client) tokens() []kmsg.DescribeDelegationTokenResponseTokenDetail {
	return c.callAsUser(&kmsg.DescribeDelegationTokenRequest{}).(*kmsg.DescribeDelegationTokenResponse).TokenDetails
}
