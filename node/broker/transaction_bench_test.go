package broker_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/store/record"
)

// BenchmarkTransactedPublish measures transactions of 100 messages, without a consumer that reads them.
func BenchmarkTransactedPublish(b *testing.B) {
	m := record.Message{Priority: 4, Headers: []record.HeaderField{{Name: "kind", Value: "a"}}, Body: make([]byte, 1024)}
	for name, from := range map[string]string{"no subscriber": "/topic/other", "subscriber": "/topic/t"} {
		b.Run(name, func(b *testing.B) {
			br := brokertest.NewLog().Broker(b)
			attach(b, br).listen(b, broker.SubscribeOptions{From: destinations(b, from), Mode: broker.Individual, Pending: 100})
			p := attach(b, br)
			to := destinations(b, "/topic/t")
			b.ReportAllocs()
			for b.Loop() {
				err := p.sess.Begin("t", "")
				for i := 0; i < 100 && err == nil; i++ {
					err = p.sess.Send(to, m, "t", "")
				}
				require.NoError(b, err)
				require.NoError(b, p.sess.Commit("t", ""))
				p.settled, p.errs = p.settled[:0], p.errs[:0]
			}
		})
	}
}
