package playback

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSpeedIsARoundFigure(t *testing.T) {
	for speed, want := range map[float64]string{
		0.962:     "real time",
		1:         "real time",
		1.0 / 212: "200x slower",
		0.001:     "1000x slower",
		0.04:      "25x slower",
		0.31:      "3x slower",
		30:        "30x faster",
	} {
		require.Equal(t, want, formatSpeed(speed), speed)
	}
}
