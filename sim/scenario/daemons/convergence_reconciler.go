package daemons

import (
	"fmt"

	"apus/impl/daemon"
	"apus/impl/ring/builder"
	"apus/sim/scenario/harness"
)

// reconcilerPassCases returns the cases for the container-reconciler. The container is in
// policy 0.
func reconcilerPassCases() []passCase {
	increase := func(ring string) func(*passRun) {
		return func(s *passRun) {
			s.putMisplaced(1, 100)
			s.changeRing(0, ring, func(b *builder.Builder) error {
				b.PrepareIncrease()
				return nil
			})
			s.reconcile(nil)
			s.observeObject(0)
			s.observeObject(1)
		}
	}
	return []passCase{
		{"misplaced", func(s *passRun) {
			s.putMisplaced(1, 100)
			s.reconcile(nil)
			s.observeObject(0)
			s.observeObject(1)
		}, []string{
			"3 × /AUTH_test/c0/o is deleted in policy 1, at -100 (1)",
			"3 × /AUTH_test/c0/o is in policy 0, of -100 (3)",
			"3 × asks DELETE container /.misplaced_objects/HOUR/1:/AUTH_test/c0/o",
			"3 × asks DELETE object /AUTH_test/c0/o",
			"4 × asks GET object /AUTH_test/c0/o",
			"3 × asks HEAD container /AUTH_test/c0",
			"4 × asks HEAD object /AUTH_test/c0/o",
			"3 × asks PUT object /AUTH_test/c0/o",
			"counts cleanup_attempt",
			"counts cleanup_success",
			"counts copy_attempt",
			"counts copy_success",
			"counts misplaced_object",
			"counts pop_queue",
			"counts success",
			"logs INFO Reconciler Stats: {'cleanup_attempt': 1, 'cleanup_success': 1, 'copy_attempt': 1, 'copy_success': 1, 'misplaced_object': 1, 'pop_queue': 1, 'success': 1}",
			"logs INFO success: was handled successfully",
		}},
		{"misplaced and queued again by an operator", func(s *passRun) {
			s.putContainer(0, s.ago(1000))
			s.putObject(1, s.ago(100), nil)
			row := s.enqueueMisplaced(1, s.ago(100), s.ago(30), "put")
			s.observeQueued(row)
			s.nextSection("now reconciled")
			s.reconcile(nil)
			s.observeQueued(row)
		}, []string{
			"3 × it is still in the queue",
			"now reconciled:",
			"3 × asks DELETE container /.misplaced_objects/HOUR/1:/AUTH_test/c0/o",
			"3 × asks DELETE object /AUTH_test/c0/o",
			"4 × asks GET object /AUTH_test/c0/o",
			"3 × asks HEAD container /AUTH_test/c0",
			"8 × asks HEAD object /AUTH_test/c0/o",
			"3 × asks PUT object /AUTH_test/c0/o",
			"counts cleanup_attempt",
			"counts cleanup_success",
			"counts copy_attempt",
			"counts copy_success",
			"counts misplaced_object",
			"counts pop_queue",
			"counts success",
			"logs INFO Reconciler Stats: {'cleanup_attempt': 1, 'cleanup_success': 1, 'copy_attempt': 1, 'copy_success': 1, 'misplaced_object': 1, 'pop_queue': 1, 'success': 1}",
			"logs INFO success: was handled successfully",
		}},
		{"misplaced and the source is away", func(s *passRun) {
			s.putContainer(0, s.ago(1000))
			row := s.enqueueMisplaced(1, s.ago(100), s.ago(100), "put")
			s.reconcile(nil)
			s.observeQueued(row)
		}, []string{
			"4 × asks GET object /AUTH_test/c0/o",
			"3 × asks HEAD container /AUTH_test/c0",
			"4 × asks HEAD object /AUTH_test/c0/o",
			"counts misplaced_object",
			"counts retry",
			"counts unavailable_source",
			"3 × it is still in the queue",
			"logs INFO Reconciler Stats: {'misplaced_object': 1, 'retry': 1, 'unavailable_source': 1}",
			"logs INFO retry: must be retried",
			"logs WARN unavailable_source: the source is missing or older than the queue entry status=404 found=HOUR",
		}},
		{"misplaced and the source is gone for long", func(s *passRun) {
			s.putContainer(0, s.ago(200000))
			s.enqueueMisplaced(1, s.ago(100000), s.ago(100000), "put")
			s.reconcile(nil)
		}, []string{
			"3 × asks DELETE container /.misplaced_objects/HOUR/1:/AUTH_test/c0/o",
			"4 × asks GET object /AUTH_test/c0/o",
			"3 × asks HEAD container /AUTH_test/c0",
			"4 × asks HEAD object /AUTH_test/c0/o",
			"counts lost_source",
			"counts misplaced_object",
			"counts pop_queue",
			"counts success",
			"logs ERROR+4 lost_source: was not available and has expired",
			"logs INFO Reconciler Stats: {'lost_source': 1, 'misplaced_object': 1, 'pop_queue': 1, 'success': 1}",
			"logs INFO success: was handled successfully",
		}},
		{"misplaced while its partitions are doubled", increase("object-1"), []string{
			"3 × /AUTH_test/c0/o is in policy 1, of -100",
			"3 × /AUTH_test/c0/o is not in policy 0",
			"3 × asks HEAD container /AUTH_test/c0",
			"counts ppi_skip",
			"counts retry",
			"logs INFO Reconciler Stats: {'ppi_skip': 1, 'retry': 1}",
			"logs INFO retry: must be retried",
		}},
		{"misplaced while partitions of the other policy are doubled", increase("object"), []string{
			"3 × /AUTH_test/c0/o is in policy 1, of -100",
			"3 × /AUTH_test/c0/o is not in policy 0",
			"3 × asks HEAD container /AUTH_test/c0",
			"counts ppi_skip",
			"counts retry",
			"logs INFO Reconciler Stats: {'ppi_skip': 1, 'retry': 1}",
			"logs INFO retry: must be retried",
		}},
		{"misplaced, and several processes", func(s *passRun) {
			for i := range 6 {
				s.object.Object = fmt.Sprint("o", i)
				s.putMisplaced(1, 100)
			}
			for i := range 3 {
				s.reconcile(map[string]string{"processes": "3", "process": fmt.Sprint(i)})
			}
			s.keepOnly("counts", "logs INFO Reconciler")
		}, []string{
			"6 × counts cleanup_attempt",
			"6 × counts cleanup_success",
			"6 × counts copy_attempt",
			"6 × counts copy_success",
			"6 × counts misplaced_object",
			"6 × counts pop_queue",
			"6 × counts success",
			"logs INFO Reconciler Stats: {'cleanup_attempt': 2, 'cleanup_success': 2, 'copy_attempt': 2, 'copy_success': 2, 'misplaced_object': 2, 'pop_queue': 2, 'success': 2}",
			"logs INFO Reconciler Stats: {'cleanup_attempt': 4, 'cleanup_success': 4, 'copy_attempt': 4, 'copy_success': 4, 'misplaced_object': 4, 'pop_queue': 4, 'success': 4}",
			"logs INFO Reconciler Stats: {}",
		}},
		{"misplaced into a policy that there is not", func(s *passRun) {
			s.putContainer(0, s.ago(1000))
			s.enqueueMisplaced(7, s.ago(100), s.ago(100), "put")
			s.enqueueMisplaced(1, s.ago(100), s.ago(100), "post")
			s.reconcile(nil)
		}, []string{
			"3 × asks HEAD container /AUTH_test/c0",
			"counts invalid_record",
			"counts ppi_skip",
			"counts retry",
			`logs ERROR invalid_record: invalid queue record queue=HOUR row=1:/AUTH_test/c0/o error=misplaced.Parse "1:/AUTH_test/c0/o": invalid: has the content type "application/x-post"`,
			"logs INFO Reconciler Stats: {'invalid_record': 1, 'ppi_skip': 1, 'retry': 1}",
			"logs INFO retry: must be retried",
		}},
		{"an old queue that is empty", func(s *passRun) {
			row := s.enqueueMisplaced(1, s.ago(100000), s.ago(100000), "put")
			s.send("DELETE", "container", row, harness.PolicyHeader(0, s.ago(100)))
			s.reconcile(nil)
		}, []string{
			"3 × asks DELETE container /.misplaced_objects/HOUR",
			"3 × asks HEAD container /.misplaced_objects/HOUR", // reserves the deletion
			"logs INFO Reconciler Stats: {}",
		}},
	}
}

// putMisplaced stores an object in a policy other than its container's and queues it.
func (s *passRun) putMisplaced(policy, ago int) {
	s.putContainer(0, s.ago(1000))
	s.putObject(policy, s.ago(ago), nil)
	s.enqueueMisplaced(policy, s.ago(ago), s.ago(ago), "put")
}

func (s *passRun) reconcile(options map[string]string) {
	s.pass(daemon.ContainerReconciler, 0, options)
}
