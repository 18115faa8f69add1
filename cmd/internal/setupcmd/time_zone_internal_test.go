package setupcmd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker/deliverytime"
)

func TestNameTimeZone(t *testing.T) {
	for _, x := range []struct {
		actual, want string
		candidates   []string
	}{
		{"Asia/Shanghai", "Asia/Shanghai", []string{":Asia/Shanghai", "/usr/share/zoneinfo/Etc/UTC"}},
		{"Europe/Berlin", "Europe/Berlin", []string{"", "../usr/share/zoneinfo/posix/Europe/Berlin"}},
		{"Europe/London", "Europe/London", []string{":/etc/localtime", "/usr/share/zoneinfo/Etc/UTC", "Europe/London\n"}},
		{"Asia/Kolkata", "UTC+05:30", []string{"", "/usr/share/zoneinfo/Etc/UTC"}},
		{"UTC", "UTC", []string{"", "/usr/share/zoneinfo/Etc/UTC"}},
		{"UTC", "UTC", nil},
	} {
		zone, err := deliverytime.LoadZone(x.actual)
		require.NoError(t, err)
		require.Equal(t, x.want, nameTimeZone(time.Date(2027, 1, 15, 0, 0, 0, 0, zone), x.candidates...))
	}
}
