package openwire_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"runtime"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"baton/node/protocol/openwire"
)

// A frame with a false length, count or type is rejected.
func TestMalformedFramesAreRejected(t *testing.T) {
	command := "\x00\x00\x00\x01\x00" // id, no response
	for name, c := range map[string]struct {
		frame string
		is    error
	}{
		"empty frame":                        {"", openwire.ErrMalformed},
		"type is not a command":              {"\x64", openwire.ErrType},
		"broker-internal journal type":       {"\x32\x00", openwire.ErrType},
		"nested structure sent as a command": {"\x3c\x00", openwire.ErrType},
		"truncated command":                  {"\x04\x00\x00", openwire.ErrMalformed},
		"trailing bytes":                     {"\x0b" + command + "\x00", openwire.ErrMalformed},
		"invalid boolean value":              {"\x0b\x00\x00\x00\x01\x02", openwire.ErrMalformed},
		"string longer than frame":           {"\x0e" + command + "\x01\xff\xffab", openwire.ErrMalformed},
		"block longer than frame":            {"\x01ActiveMQ\x00\x00\x00\x0c\x01\x7f\xff\xff\xff", openwire.ErrMalformed},
		"block of negative length":           {"\x01ActiveMQ\x00\x00\x00\x0c\x01\xff\xff\xff\xff", openwire.ErrMalformed},
		"wrong magic bytes":                  {"\x01ActiveMX\x00\x00\x00\x0c\x00", openwire.ErrMalformed},
		"array longer than frame":            {"\x21" + command + "\x00\x00\x00\x01\x01\x7f\xff", openwire.ErrMalformed},
		"array of negative length":           {"\x21" + command + "\x00\x00\x00\x01\x01\xff\xff", openwire.ErrMalformed},
		"queue in a connection ID field":     {"\x10" + command + "\x00\x01\x64\x00", openwire.ErrMalformed},
		"unknown structure":                  {"\x0c" + command + "\x01\x63", openwire.ErrMalformed},
		"deeply nested structures":           {"\x0c" + command + strings.Repeat("\x01\x0c"+command, 100), openwire.ErrMalformed},
	} {
		t.Run(name, func(t *testing.T) {
			cmd, err := openwire.Decode([]byte(c.frame))
			require.ErrorIs(t, err, c.is)
			require.Nil(t, cmd)
		})
	}
}

// An exception's class name is plain text and is never instantiated.
func TestExceptionsAreText(t *testing.T) {
	evil := openwire.Throwable{
		Class:   "org.springframework.context.support.ClassPathXmlApplicationContext",
		Message: "http://evil/x.xml",
	}
	cmd, err := openwire.Decode(openwire.Append(nil, &openwire.ExceptionResponse{Exception: evil})[4:])
	require.NoError(t, err)
	require.Equal(t, evil, cmd.(*openwire.ExceptionResponse).Exception)
}

// truncatedFrame returns a stream that declares a frame of n bytes and ends after a few of them.
func truncatedFrame(n uint32) io.Reader {
	return bytes.NewReader(append(binary.BigEndian.AppendUint32(nil, n), make([]byte, 1000)...))
}

func TestDeclaredSizeIsNotAllocated(t *testing.T) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	d := openwire.NewDecoder(truncatedFrame(100 << 20))
	d.Limit(100 << 20)
	_, err := d.Next()
	require.Equal(t, io.ErrUnexpectedEOF, err)
	runtime.ReadMemStats(&after)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(1<<20))
	for _, n := range []uint32{0, 1 << 31, math.MaxUint32} {
		_, err := openwire.NewDecoder(truncatedFrame(n)).Next()
		require.ErrorIs(t, err, openwire.ErrMalformed, "%d", n)
	}
}

func TestOversizedFrameIsSkipped(t *testing.T) {
	large := openwire.Append(nil, &openwire.Message{
		BaseCommand: openwire.BaseCommand{CommandID: 77, ResponseRequired: true},
		Kind:        openwire.ActiveMQBytesMessage,
		Content:     make([]byte, 300_000),
	})
	next := openwire.Append(nil, &openwire.ShutdownInfo{BaseCommand: openwire.BaseCommand{CommandID: 78}})
	stream := append(append([]byte(nil), large...), next...)
	for _, r := range []io.Reader{bytes.NewReader(stream), iotest.OneByteReader(bytes.NewReader(stream))} {
		d := openwire.NewDecoder(r)
		_, err := d.Next()
		var no *openwire.TooLargeError
		require.ErrorAs(t, err, &no)
		require.Equal(t, &openwire.TooLargeError{
			Type:             openwire.ActiveMQBytesMessage,
			CommandID:        77,
			ResponseRequired: true,
			Size:             len(large) - 4,
			Limit:            openwire.NegotiationMax,
		}, no)
		cmd, err := d.Next()
		require.NoError(t, err)
		require.EqualValues(t, 78, cmd.Base().CommandID)
	}
	d := openwire.NewDecoder(bytes.NewReader(large[:1000]))
	_, err := d.Next()
	require.Error(t, err)
	_, err = d.Next()
	require.Equal(t, io.ErrUnexpectedEOF, err)
}

// fixedLimiter is a MemoryLimiter with a fixed number of bytes.
type fixedLimiter struct{ left int }

func (p *fixedLimiter) Reserve(n, _ int) error {
	if n > p.left {
		return errors.New("no room")
	}
	p.left -= n
	return nil
}

func (p *fixedLimiter) MayBuffer() bool { return true }

func (p *fixedLimiter) Release(n int) { p.left += n }

func TestLargeFramesReserveMemory(t *testing.T) {
	frame := openwire.Append(nil, &openwire.Message{
		Kind:    openwire.ActiveMQBytesMessage,
		Content: bytes.Repeat([]byte("x"), 100_000),
	})
	d := openwire.NewDecoder(bytes.NewReader(append(append([]byte(nil), frame...), frame...)))
	p := &fixedLimiter{150_000}
	d.Limit(1 << 20)
	d.SetLimiter(p)
	for range 2 {
		cmd, err := d.Next()
		require.NoError(t, err)
		require.Len(t, cmd.(*openwire.Message).Content, 100_000)
		require.Less(t, p.left, 50_000)
	}
	d.Release()
	require.Equal(t, 150_000, p.left)
	p.left = 10
	d = openwire.NewDecoder(bytes.NewReader(frame))
	d.Limit(1 << 20)
	d.SetLimiter(p)
	_, err := d.Next()
	require.ErrorContains(t, err, "no room")
}
