package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestClassify(t *testing.T) {
	const id = "test/functional/s3api/test_object.py::TestS3ApiObject::test_put_object_conditional_requests"
	for _, c := range []struct {
		in   result
		want string
	}{
		{result{"failed", id, "AssertionError: 200 != 501"}, differs},
		{result{"failed", id, "AssertionError: 500 != 501"}, "failed"},
		{result{"failed", id + "_too", "AssertionError: 200 != 501"}, "failed"},
		{result{"failed", id, unknownParameter + `"IfNoneMatch"`}, "skipped"},
		{result{"passed", id, ""}, "passed"},
	} {
		require.Equal(t, c.want, classify(c.in).outcome, "%+v", c.in)
	}
}

func TestEnvironmentKeepsPythonPath(t *testing.T) {
	t.Setenv("PYTHONPATH", "/later/boto3")
	require.Contains(t, environment("/tmp/dir", "/swift", 0), "PYTHONPATH=/swift:/tmp/dir/site:/later/boto3")
	t.Setenv("PYTHONPATH", "")
	require.Contains(t, environment("/tmp/dir", "/swift", 0), "PYTHONPATH=/swift:/tmp/dir/site")
}
