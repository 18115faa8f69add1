package load_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/demo/load"
)

func TestProducersSendAtAnyHighRate(t *testing.T) {
	for _, rate := range []float64{300 << 30, math.MaxFloat64, math.Inf(1)} {
		t.Run(fmt.Sprint(rate), func(t *testing.T) {
			s := serve(t, listen(t, "127.0.0.1:0"), nil, false)
			l := start(t, load.Config{Addresses: []string{s.Addr()}})
			l.SetRate(rate)
			waitReceived(t, l, 100)
		})
	}
}

func TestSetRateResumesEveryProducer(t *testing.T) {
	s := serve(t, listen(t, "127.0.0.1:0"), nil, false)
	l := start(t, load.Config{Addresses: []string{s.Addr()}, Producers: 8})
	l.SetRate(1e-300) // each producer sends only its first message
	waitReceived(t, l, 8)
	require.EqualValues(t, 8, l.Summary().Sent)
	l.SetRate(1000)
	waitReceived(t, l, 100)
}

func TestRateMustBeANumber(t *testing.T) {
	require.ErrorContains(t, load.Config{Rate: math.NaN()}.Validate(), "message rate NaN")
}
