package xmlimport

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/unicode"
)

func TestLineNumbers(t *testing.T) {
	const text = "<!-- a\nb -->\n<a:broker xmlns:a='urn:a'\n  one='x=\"1\"\n>'  two\n  =\n\"&#10;\"\nthree=''>\n\n  text <b/><c\n/></a:broker>"
	for _, lineBreak := range []string{"\n", "\r\n", "\r"} {
		result, _ := mustImport(t, testOptions(strings.ReplaceAll(text, "\n", lineBreak)))
		var got []string
		for _, item := range result.Report.Items {
			got = append(got, fmt.Sprint(item.Line, " ", item.Label()))
		}
		require.Equal(t, []string{
			"4 <a:broker> one",
			"5 <a:broker> two",
			"8 <a:broker> three",
			"10 <a:broker> text",
			"10 <b>",
			"10 <c>",
			"3 <a:broker>",
		}, got)
	}
}

func TestEncodings(t *testing.T) {
	for _, c := range []struct {
		declared string
		encoding encoding.Encoding
	}{
		{"UTF-8", unicode.UTF8BOM}, {"ISO-8859-1", charmap.ISO8859_1}, {"GB2312", simplifiedchinese.GBK},
		{"UTF-16", unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)}, {"UTF-16", unicode.UTF16(unicode.BigEndian, unicode.UseBOM)},
		{"UTF-16LE", unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)},
	} {
		text, err := c.encoding.NewEncoder().String(`<?xml version="1.0" encoding="` +
			c.declared + `"?><broker><destinations><queue physicalName="café"/></destinations></broker>`)
		require.NoError(t, err)
		result, _ := mustImport(t, testOptions(text))
		require.Equal(t, "declare: [/queue/café]", flowConfig(t, result), c.declared)
	}
}

// nestedEntities returns a DOCTYPE in which the entity e9 expands to a billion characters.
func nestedEntities() string {
	text := `<!DOCTYPE broker [<!ENTITY e0 "x">`
	for i := range 9 {
		text += fmt.Sprintf(`<!ENTITY e%d "%s">`, i+1, strings.Repeat(fmt.Sprintf("&e%d;", i), 10))
	}
	return text + "]>"
}

func TestMalformedInput(t *testing.T) {
	for text, want := range map[string]string{
		"":                            "activemq.xml:1: malformed XML: the file has no root element",
		"<beans>\n<broker>\n</beans>": "activemq.xml:3: malformed XML: element <broker> closed by </beans> (inside <broker> from line 2)",
		"<broker>\n":                  "activemq.xml:2: malformed XML: unexpected EOF",
		"<broker/>\n<broker/>":        "activemq.xml:2: malformed XML: the file has a second root element",
		"<broker a='1'b='2'/>":        "needs a space before the attribute b",
		"<broker" + strings.Repeat(" a=''", 1001) + "/>": "more than 1000 attributes",
		"<broker/>x":                                  "text outside the root element",
		"<broker a='1' a='2'/>":                       "the attribute a twice",
		"<broker\npassword='a&secret'/>":              "activemq.xml:2: malformed XML: invalid character entity: write & as &amp;",
		"<broker password='a&secret;'/>":              "invalid character entity",
		"<configuration><core/></configuration>":      "has no <broker> element",
		strings.Repeat("<a>", 1000):                   "nested more than 100 levels",
		`<?xml version="1.0" encoding="x"?><broker/>`: `unknown encoding "x"`,
		nestedEntities() + "<broker>&e9;</broker>":    "expand to too much text",
		`<!DOCTYPE b [<!ENTITY e "` + strings.Repeat("x", 10_000) + `">]><broker>` + strings.Repeat("&e;", 10_000) +
			"</broker>": "expand to too much text",
		`<!DOCTYPE b [<!ENTITY e SYSTEM "conf/secret">]>` +
			`<broker>&e;</broker>`: "external entities are never loaded",
	} {
		_, err := Import(testOptions(text))
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "secret")
	}
}

func TestDoctypeLoadsNothing(t *testing.T) {
	o := testOptions(`<!DOCTYPE broker SYSTEM "a.dtd" [<!ENTITY % p SYSTEM "b.dtd"> %p; <!ENTITY a "x&#46;"> <!ENTITY b '&a;y'>]>
		<broker><destinations><queue physicalName="&b;"/></destinations></broker>`)
	readFile := o.ReadFile
	o.ReadFile = func(path string) ([]byte, error) {
		require.Equal(t, testPath, path)
		return readFile(path)
	}
	result, _ := mustImport(t, o)
	require.Equal(t, "declare: [/queue/x.y]", flowConfig(t, result))
	require.Equal(t, "<!DOCTYPE>", listUnsupported(result.Report))
}
