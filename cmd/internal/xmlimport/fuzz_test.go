package xmlimport

import (
	"encoding/xml"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// FuzzImport checks that an import either fails, or parses every element and attribute and writes
// files that a node accepts.
func FuzzImport(f *testing.F) {
	complete, err := os.ReadFile("testdata/complete.xml")
	require.NoError(f, err)
	f.Add(string(complete))
	f.Add(nestedEntities() + "<broker>&e2;</broker>")
	f.Add("<beans>" + configurer("") + `<broker brokerName="${a:${own}}"/></beans>`)
	for _, c := range conversions {
		f.Add(c.document())
	}
	f.Fuzz(func(t *testing.T, text string) {
		result, err := Import(testOptions(text))
		if err != nil {
			return
		}
		loadOutput(t, result)
		decoded, err := decodeText([]byte(text))
		require.NoError(t, err)
		lines := strings.Split(decoded, "\n")
		parsed := map[Kind]int{}
		for _, item := range result.Report.Items {
			require.Contains(t, []Status{Converted, NotNeeded, Unsupported}, item.Status, "%+v", item)
			require.NotEmpty(t, item.Explanation, "%+v", item)
		}
		document, err := parseXML(testPath, []byte(text))
		require.NoError(t, err)
		for n := range document.all() {
			parsed[n.kind]++
			if n.kind == Attribute {
				require.Contains(t, lines[n.line-1], n.qualifiedName())
			}
		}
		elements, attributes := countNodes(t, decoded)
		require.Equal(t, elements, parsed[Element])
		require.Equal(t, attributes, parsed[Attribute])
	})
}

// countNodes counts the elements and attributes of a document without the importer's parser.
func countNodes(t *testing.T, text string) (elements, attributes int) {
	d := xml.NewDecoder(strings.NewReader(text))
	d.Strict = false
	d.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil }
	for {
		token, err := d.RawToken()
		if err == io.EOF {
			return elements, attributes
		}
		require.NoError(t, err)
		if start, ok := token.(xml.StartElement); ok {
			elements++
			attributes += len(start.Attr)
		}
	}
}
