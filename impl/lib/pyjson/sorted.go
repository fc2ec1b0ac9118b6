package pyjson

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
)

// MarshalSorted encodes v as json.dumps does with sort_keys=True. A float64 has a decimal point,
// unless it is inside a type that [Normalize] leaves to encoding/json. An invalid UTF-8 byte
// becomes the low surrogate with which Python decodes file names.
func MarshalSorted(v any) ([]byte, error) {
	p, err := Normalize(v)
	if err != nil {
		return nil, err
	}
	return appendValue(nil, p), nil
}

// Normalize converts v to nil, bool, json.Number, string, []any and map[string]any. It uses
// encoding/json for types other than these, int, int64, uint64 and float64.
func Normalize(v any) (any, error) {
	switch v := v.(type) {
	case nil, bool, string, json.Number:
		return v, nil
	case int:
		return json.Number(strconv.Itoa(v)), nil
	case int64:
		return json.Number(strconv.FormatInt(v, 10)), nil
	case uint64:
		return json.Number(strconv.FormatUint(v, 10)), nil
	case float64:
		return normalizeFloat(v)
	case []any:
		return normalizeList(v)
	case map[string]any:
		return normalizeMap(v)
	}
	text, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	var out any
	err = d.Decode(&out)
	return out, err
}

func normalizeList(list []any) (any, error) {
	out := make([]any, len(list))
	for i, e := range list {
		p, err := Normalize(e)
		if err != nil {
			return nil, err
		}
		out[i] = p
	}
	return out, nil
}

func normalizeMap(m map[string]any) (any, error) {
	out := make(map[string]any, len(m))
	for k, e := range m {
		p, err := Normalize(e)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", k, err)
		}
		out[k] = p
	}
	return out, nil
}

func normalizeFloat(f float64) (any, error) {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return nil, fmt.Errorf("%v cannot be represented in JSON", f)
	}
	return json.Number(FormatFloat(f)), nil
}

func appendValue(b []byte, v any) []byte {
	switch v := v.(type) {
	case nil:
		return append(b, "null"...)
	case bool:
		return strconv.AppendBool(b, v)
	case json.Number:
		return append(b, v...)
	case string:
		return appendString(b, []byte(v), escaping{surrogates: true})
	case []any:
		b = append(b, '[')
		for i, e := range v {
			if i > 0 {
				b = append(b, ", "...)
			}
			b = appendValue(b, e)
		}
		return append(b, ']')
	case map[string]any:
		return appendMap(b, v)
	}
	panic(fmt.Sprintf("pyjson: value of type %T is not normalized", v))
}

func appendMap(b []byte, m map[string]any) []byte {
	keys := slices.Sorted(maps.Keys(m))
	b = append(b, '{')
	for i, k := range keys {
		if i > 0 {
			b = append(b, ", "...)
		}
		b = append(appendValue(b, k), ": "...)
		b = appendValue(b, m[k])
	}
	return append(b, '}')
}
