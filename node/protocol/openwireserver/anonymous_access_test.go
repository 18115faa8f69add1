package openwireserver_test

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/auth"
	"baton/node/broker/jms/primitive"
	"baton/node/protocol/openwire"
)

// newClusterWithoutLogins returns a cluster with the users file that the import writes for a broker
// without authentication, and with an operator.
func newClusterWithoutLogins(t *testing.T) *tenants {
	c := newTenants(t)
	all := []string{"/queue/>", "/topic/>"}
	text, err := auth.Format([]auth.Entry{
		{Name: "anonymous", Anonymous: true, AcceptAnyLogin: true, Send: all, Receive: all},
		{Name: "operator", Passcode: c.hash, Role: "admin", Send: all, Receive: all},
	})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(c.path, text, 0o600))
	_, err = c.users.Reload()
	require.NoError(t, err)
	return c
}

func TestUserIDIsKeptWithoutLogins(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		withoutUsersFile := newTenants(t)
		withoutUsersFile.failOver(nil)
		for _, c := range []*tenants{withoutUsersFile, newClusterWithoutLogins(t)} {
			producer := c.login("placeholder", "ID:producer")
			asProperty := producer.message(queue("q"), "property")
			asProperty.Properties = primitive.AppendMapUTF8(nil, primitive.Map{{Name: "JMSXUserID", Value: "ann"}})
			producer.mustRequest(asProperty)
			asField := producer.message(queue("q"), "field")
			asField.UserID = "ann"
			producer.mustRequest(asField)

			consumer := producer.consume(queue("q"), func(x *openwire.ConsumerInfo) { x.Selector = "JMSXUserID = 'ann'" })
			got := consumer.want("property", "field")
			require.Equal(t, asProperty.Properties, got[0].Message.Properties)
			require.Equal(t, "ann", got[1].Message.UserID)
		}
	})
}
