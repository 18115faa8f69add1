package nodetest_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/nodetest"
)

// A receipt is sent at the commit, slightly before the index has the message. A browser must see
// the message anyway.
func TestBrowserSeesConfirmedMessages(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{})
		conn := dialLeader(t, c)
		for i := range 100 {
			queue := fmt.Sprintf("seen.%d", i)
			require.NoError(t, conn.Request("SEND", "a", "destination:/queue/"+queue))
			require.NoError(t, conn.Write("SEND", "b", "destination:/queue/"+queue)) // this send requests no receipt
			require.NoError(t, conn.Write("SUBSCRIBE", "", "id:"+queue, "destination:/queue/"+queue, "browser:true"))
			for _, want := range []string{"a", "b"} {
				require.Equal(t, want, string(message(t, conn).Body), queue)
			}
			require.Equal(t, "end", message(t, conn).Get("browser"), queue)
			require.NoError(t, conn.Request("UNSUBSCRIBE", "", "id:"+queue))
		}
	})
}
