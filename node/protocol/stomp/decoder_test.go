package stomp_test

import (
	"bytes"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"unicode"

	"github.com/stretchr/testify/require"

	"baton/node/protocol/stomp"
)

// pieces returns readers that deliver the input whole, in halves and byte by byte.
func pieces(in string) map[string]io.Reader {
	half := len(in) / 2
	return map[string]io.Reader{
		"single read":  strings.NewReader(in),
		"two reads":    io.MultiReader(strings.NewReader(in[:half]), strings.NewReader(in[half:])),
		"byte by byte": iotest.OneByteReader(strings.NewReader(in)),
		"data and EOF": iotest.DataErrReader(strings.NewReader(in)),
	}
}

// decodeAll returns a readable form of all frames up to the error.
func decodeAll(r io.Reader, v stomp.Version, l stomp.Limits) (string, error) {
	d := stomp.NewDecoder(r, l)
	d.Configure(v, l)
	var b strings.Builder
	for {
		f, err := d.Next()
		if err != nil {
			return b.String(), err
		}
		fmt.Fprintf(&b, "%s", f.Command)
		for _, h := range f.Headers {
			fmt.Fprintf(&b, " %q=%q", h.Name, h.Value)
		}
		fmt.Fprintf(&b, " %q\n", f.Body)
	}
}

func TestDecode(t *testing.T) {
	const v10, v11, v12 = stomp.V10, stomp.V11, stomp.V12
	for _, c := range []struct {
		name    string
		version stomp.Version
		in      string
		want    string
		err     error
	}{
		{"empty input", v12, "", "", io.EOF},
		{"heartbeats only", v12, "\n\n\r\n\n", "", io.EOF},
		{"text body", v12, "SEND\na:b\n\nhello\x00", `SEND "a"="b" "hello"`, io.EOF},
		{"no body", v12, "SEND\n\n\x00", `SEND ""`, io.EOF},
		{"heartbeats around frames", v12, "\n\nSEND\n\n\x00\n\r\n\nACK\n\n\x00\n", "SEND \"\"\nACK \"\"", io.EOF},
		{"no heartbeats between frames", v12, "SEND\n\n1\x00SEND\n\n2\x00", "SEND \"1\"\nSEND \"2\"", io.EOF},
		{"sized body with NUL", v12, "SEND\ncontent-length:3\n\na\x00b\x00", `SEND "content-length"="3" "a\x00b"`, io.EOF},
		{"empty sized body", v12, "SEND\ncontent-length:0\n\n\x00", `SEND "content-length"="0" ""`, io.EOF},
		{
			"first content-length is used",
			v12,
			"SEND\ncontent-length:1\ncontent-length:9\n\na\x00",
			`SEND "content-length"="1" "content-length"="9" "a"`,
			io.EOF,
		},
		{
			"content-length is ignored in ACK",
			v12,
			"ACK\nid:1\ncontent-length:13\n\n\x00SEND\n\nnext\x00",
			"ACK \"id\"=\"1\" \"content-length\"=\"13\" \"\"\nSEND \"next\"",
			io.EOF,
		},
		{
			"ACK body ends at the first NUL",
			v12,
			"ACK\ncontent-length:2\n\nabcd\x00SEND\n\nnext\x00",
			"ACK \"content-length\"=\"2\" \"abcd\"\nSEND \"next\"",
			io.EOF,
		},
		{
			"invalid content-length is ignored in SUBSCRIBE",
			v12,
			"SUBSCRIBE\ncontent-length:-1\n\n\x00",
			`SUBSCRIBE "content-length"="-1" ""`,
			io.EOF,
		},
		{
			"content-length in MESSAGE and ERROR",
			v12,
			"MESSAGE\ncontent-length:3\n\na\x00b\x00\nERROR\ncontent-length:1\n\n\x00\x00\n",
			"MESSAGE \"content-length\"=\"3\" \"a\\x00b\"\nERROR \"content-length\"=\"1\" \"\\x00\"",
			io.EOF,
		},
		{"extra NUL bytes between frames", v12, "SEND\n\n1\x00\x00\x00\nSEND\n\n2\x00", "SEND \"1\"\nSEND \"2\"", io.EOF},
		{"header without a colon", v12, "SEND\nab\nc:d\n\n\x00", `SEND "ab"="" "c"="d" ""`, io.EOF},
		{"spaces around the command", v12, " SEND \n\n\x00", `SEND ""`, io.EOF},
		{"CRLF in 1.2", v12, "SEND\r\na:b\r\n\r\nx\r\n\x00", `SEND "a"="b" "x\r\n"`, io.EOF},
		{"CRLF in 1.0", v10, "SEND\r\na:b\r\n\r\nx\x00", `SEND "a"="b" "x"`, io.EOF},
		{"CR belongs to the value in 1.1", v11, "SEND\na:b\r\n\nx\x00", `SEND "a"="b\r" "x"`, io.EOF},
		{"only the last CR is stripped", v12, "SEND\na:b\r\r\n\nx\x00", `SEND "a"="b\r" "x"`, io.EOF},
		{"escapes of 1.2", v12, `SEND` + "\n" + `a\c\\\n\r:\c\\\n\r` + "\n\n\x00", `SEND "a:\\\n\r"=":\\\n\r" ""`, io.EOF},
		{"escapes of 1.1", v11, `SEND` + "\n" + `a\c:\\\n` + "\n\n\x00", `SEND "a:"="\\\n" ""`, io.EOF},
		{"1.0 has no escapes", v10, `SEND` + "\n" + `a:\c\t\\` + "\n\n\x00", `SEND "a"="\\c\\t\\\\" ""`, io.EOF},
		{"CONNECT has no escapes", v12, "CONNECT\na:\\c\\t\n\n\x00", `CONNECT "a"="\\c\\t" ""`, io.EOF},
		{"1.0 trims spaces in headers", v10, "SEND\n a : b \n\n\x00", `SEND "a"="b" ""`, io.EOF},
		{"1.2 keeps spaces in headers", v12, "SEND\n a : b \n\n\x00", `SEND " a "=" b " ""`, io.EOF},
		{"value with colons", v12, "SEND\na:b:c\n\n\x00", `SEND "a"="b:c" ""`, io.EOF},
		{"empty value", v12, "SEND\na:\n\n\x00", `SEND "a"="" ""`, io.EOF},
		{"four byte characters", v12, "SEND\n𝄞:😀\n\n𝄞\x00", "SEND \"𝄞\"=\"😀\" \"𝄞\"", io.EOF},

		{"undefined escape", v12, "SEND\na:\\t\n\n\x00", "", stomp.ErrMalformed},
		{"\\r is undefined in 1.1", v11, "SEND\na:\\r\n\n\x00", "", stomp.ErrMalformed},
		{"truncated escape sequence", v12, "SEND\na:b\\\n\n\x00", "", stomp.ErrMalformed},
		{"header without a name", v12, "SEND\n:b\n\n\x00", "", stomp.ErrMalformed},
		{"NUL in headers", v12, "SEND\na:b\x00\n\n\x00", "", stomp.ErrMalformed},
		{"NUL missing", v12, "SEND\ncontent-length:1\n\nabc\x00", "", stomp.ErrMalformed},
		{"length is negative", v12, "SEND\ncontent-length:-1\n\n\x00", "", stomp.ErrMalformed},
		{"length has a sign", v12, "SEND\ncontent-length:+1\n\na\x00", "", stomp.ErrMalformed},
		{"length is not a number", v12, "SEND\ncontent-length:1e3\n\n\x00", "", stomp.ErrMalformed},
		{"length overflows", v12, "SEND\ncontent-length:18446744073709551617\n\n\x00", "", stomp.ErrMalformed},
		{"length is huge", v12, "SEND\ncontent-length:4611686018427387903\n\n\x00", "", stomp.ErrTooLarge},
		{"good frame before a bad one", v12, "SEND\n\n1\x00SEND\n:\n\n\x00", "SEND \"1\"", stomp.ErrMalformed},
		{"truncated command", v12, "SEN", "", io.ErrUnexpectedEOF},
		{"truncated headers", v12, "SEND\na:b\n", "", io.ErrUnexpectedEOF},
		{"truncated body", v12, "SEND\na:b\n\nabc", "", io.ErrUnexpectedEOF},
		{"body shorter than content-length", v12, "SEND\ncontent-length:9\n\nabc", "", io.ErrUnexpectedEOF},
		{"truncated before the final NUL", v12, "SEND\ncontent-length:3\n\nabc", "", io.ErrUnexpectedEOF},
	} {
		t.Run(c.name, func(t *testing.T) {
			for how, r := range pieces(c.in) {
				got, err := decodeAll(r, c.version, stomp.Limits{})
				require.ErrorIs(t, err, c.err, how)
				require.Equal(t, c.want, strings.TrimSuffix(got, "\n"), how)
			}
		})
	}
}

func TestLimits(t *testing.T) {
	l := stomp.Limits{Command: 8, HeaderLine: 10, Headers: 3, HeaderBytes: 24, Body: 16}
	for _, c := range []struct {
		name string
		in   string
		ok   bool
	}{
		{"command fits", "COMMANDS\n\n\x00", true},
		{"command fits with CR", "COMMANDS\r\n\r\n\x00", true},
		{"command too long", "COMMANDSX\n\n\x00", false},
		{"header line fits", "SEND\na:89012345\n\n\x00", true},
		{"header line too long", "SEND\na:890123456\n\n\x00", false},
		{"headers fit", "SEND\na:1\na:2\na:3\n\n\x00", true},
		{"too many headers", "SEND\na:1\na:2\na:3\na:4\n\n\x00", false},
		{"headers too large", "SEND\na:89012345\na:89012345\na:89012345\n\n\x00", false},
		{"body fits", "SEND\n\n0123456789abcdef\x00", true},
		{"body too large", "SEND\n\n0123456789abcdefg\x00", false},
		{"sized body fits", "SEND\nsize:1\n\n0123456789abcdef\x00", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			for how, r := range pieces(c.in) {
				_, err := decodeAll(r, stomp.V12, l)
				if c.ok {
					require.ErrorIs(t, err, io.EOF, how)
				} else {
					require.ErrorIs(t, err, stomp.ErrTooLarge, how)
				}
			}
		})
	}
	t.Run("frame too large", func(t *testing.T) {
		in := "CONNECT\n" + strings.Repeat("a:"+strings.Repeat("b", 1000)+"\n", 17) + "\n\x00"
		_, err := decodeAll(strings.NewReader(in), stomp.V10, stomp.ConnectLimits())
		require.ErrorIs(t, err, stomp.ErrTooLarge)
	})
}

// endless is a reader that repeats the same bytes and counts how many were read.
type endless struct {
	head, body []byte
	at         int // offset in body
	given      int
}

func (e *endless) Read(p []byte) (int, error) {
	n := copy(p, e.head)
	e.head = e.head[n:]
	for n < len(p) && len(e.body) > 0 {
		took := copy(p[n:], e.body[e.at:])
		n += took
		e.at = (e.at + took) % len(e.body)
	}
	e.given += n
	return n, nil
}

// Oversized input is rejected while it arrives, before the frame is complete.
func TestLimitsAreCountedWhileReading(t *testing.T) {
	for name, head := range map[string]string{
		"endless command":                     "X",
		"endless header":                      "SEND\na:",
		"endless body without content-length": "SEND\n\n",
		"endless headers":                     "SEND\n",
		"endless body with content-length":    "SEND\ncontent-length:70000\n\n",
	} {
		t.Run(name, func(t *testing.T) {
			r := &endless{head: []byte(head), body: []byte("a:b\n")}
			if strings.HasSuffix(head, ":") || name == "endless command" {
				r.body = []byte("x")
			}
			_, err := decodeAll(r, stomp.V12, stomp.Limits{Body: 64 << 10})
			require.ErrorIs(t, err, stomp.ErrTooLarge)
			require.Less(t, r.given, 256<<10)
		})
	}
}

// A declared content-length allocates no memory before the body arrives.
func TestClaimedLengthIsNotAllocated(t *testing.T) {
	const claim = 64 << 20
	head := fmt.Sprintf("SEND\ncontent-length:%d\n\n", claim)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := stomp.NewDecoder(strings.NewReader(head), stomp.Limits{Body: claim}).Next()
	runtime.ReadMemStats(&after)
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(256<<10))
}

func TestLargeBody(t *testing.T) {
	body := bytes.Repeat([]byte("0123456\x00"), 1<<17)
	in := stomp.AppendFrame(nil, stomp.V12, &stomp.Frame{Command: "SEND", Body: body})
	in = append(in, "SEND\n\nnext\x00"...)
	d := stomp.NewDecoder(iotest.HalfReader(bytes.NewReader(in)), stomp.Limits{})
	f, err := d.Next()
	require.NoError(t, err)
	require.True(t, bytes.Equal(body, f.Body))
	f, err = d.Next()
	require.NoError(t, err)
	require.Equal(t, "next", string(f.Body))
}

func FuzzDecode(f *testing.F) {
	f.Add("SEND\na:b\n\nhello\x00\n", uint8(2))
	f.Add("SEND\r\ncontent-length:3\r\n\r\na\x00b\x00ACK\n\n\x00", uint8(2))
	f.Add("CONNECT\naccept-version:1.0\\c\n\n\x00", uint8(1))
	f.Add("SEND\na:\\\\\\n\\c\\r\n\n\x00", uint8(2))
	f.Fuzz(func(t *testing.T, in string, version uint8) {
		l := stomp.Limits{Command: 64, HeaderLine: 256, Headers: 8, HeaderBytes: 512, Body: 1024}
		v := stomp.Version(version % 3)
		want, wantErr := decodeAll(strings.NewReader(in), v, l)
		for how, r := range pieces(in) {
			got, err := decodeAll(r, v, l)
			require.Equal(t, want, got, how)
			require.Equal(t, wantErr.Error(), err.Error(), how)
		}
	})
}

// keepsName reports whether version v can represent a header name.
func keepsName(v stomp.Version, name string) bool {
	if strings.ContainsRune(name, 0) {
		return false
	}
	if v != stomp.V10 {
		return true
	}
	// Java's String.trim also removes control characters, so the encoder marks a name that starts or ends with one.
	trimmed := strings.TrimFunc(name, func(r rune) bool { return r <= ' ' || unicode.IsSpace(r) })
	return trimmed == name && !strings.ContainsAny(name, ":\r\n")
}

// Encoding and decoding preserve the body and the number of headers. They preserve a header name if the
// version can represent it, and ReceivedValue predicts the value.
func FuzzRoundTrip(f *testing.F) {
	f.Add("a", "b:\\\r\n", []byte("x\x00y"), uint8(2))
	f.Add("\x1fa", "b", []byte("x"), uint8(0))
	f.Add("a:\n", " b\x00\r", []byte("x"), uint8(0))
	f.Fuzz(func(t *testing.T, name, value string, body []byte, version uint8) {
		v := stomp.Version(version % 3)
		if name == "" || name == "content-length" || len(name)+len(value) > 4000 {
			t.Skip()
		}
		in := stomp.AppendFrame(nil, v, &stomp.Frame{
			Command: "MESSAGE",
			Headers: []stomp.Header{{Name: name, Value: value}},
			Body:    body,
		})
		d := stomp.NewDecoder(bytes.NewReader(in), stomp.Limits{})
		d.Configure(v, stomp.Limits{})
		got, err := d.Next()
		require.NoError(t, err, "%q", in)
		headers := slices.DeleteFunc(got.Headers, func(h stomp.Header) bool { return h.Name == "content-length" })
		require.Len(t, headers, 1)
		if keepsName(v, name) {
			require.Equal(t, name, headers[0].Name)
		}
		require.Equal(t, stomp.ReceivedValue(v, value), headers[0].Value)
		require.Equal(t, string(body), string(got.Body))
		_, err = d.Next()
		require.ErrorIs(t, err, io.EOF)
	})
}

func BenchmarkDecode(b *testing.B) {
	const head = "SEND\ndestination:/queue/bench\nreceipt:r\ncontent-type:text/plain\ncontent-length:1024\n\n"
	one := head + strings.Repeat("x", 1024) + "\x00"
	r := &endless{body: []byte(one)}
	d := stomp.NewDecoder(r, stomp.Limits{})
	d.Configure(stomp.V12, stomp.Limits{})
	b.ReportAllocs()
	b.SetBytes(int64(len(one)))
	for b.Loop() {
		if _, err := d.Next(); err != nil {
			b.Fatal(err)
		}
	}
}
