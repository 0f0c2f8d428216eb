package kubernetes

import (
	"testing"

	"github.com/pawlhq/pawl/test/release/testbed"
)

func TestScaling(t *testing.T) {
	t.Parallel()
	r := newRelease(t, "pawl-scaling")
	r.install(t, 1, fast...)
	r.startLoad(t, r.caFile())
	// resize also checks that no other pod restarts, and that the new cluster survives the loss of a pod.
	resize := func(t *testing.T, from, to, victim int) {
		before := r.uids(min(from, to))
		r.scale(t, to)
		r.wantSamePods(t, before)
		r.killContainer(t, victim)
		r.waitForCluster(t, to)
	}
	r.step(t, "OneToThreeBootstrapsNoSecondCluster", func(t *testing.T) { resize(t, 1, 3, 0) })
	r.step(t, "ThreeToFive", func(t *testing.T) { resize(t, 3, 5, 1) })
	r.step(t, "FiveToThree", func(t *testing.T) { resize(t, 5, 3, 2) })
	r.step(t, "ThreeToFiveWithOldClaims", func(t *testing.T) {
		r.kubectl(t, "get", "pvc/data-"+r.podName(3), "pvc/data-"+r.podName(4))
		resize(t, 3, 5, 4)
	})
	r.step(t, "KubectlScaleDownLosesNoDataAndLeavesNoSpareVoter", func(t *testing.T) {
		r.kubectl(t, "scale", "statefulset", r.name, "--replicas", "3")
		r.waitForPods(t, 3)
		for i := range 3 { // The alert for a cluster without a spare voter uses this metric.
			testbed.WaitForBody(t, "http://"+r.host(i)+":9090/metrics", "\npawl_voters_spare 0\n")
		}
		r.load.Progress(t)
		r.kubectl(t, "scale", "statefulset", r.name, "--replicas", "5")
		r.waitForCluster(t, 5)
	})
	r.step(t, "FiveToOne", func(t *testing.T) { r.scale(t, 1, "--force-conflicts") })
	r.checkLedger(t)
}

func TestLostVolumes(t *testing.T) {
	t.Parallel()
	r := newRelease(t, "pawl-volumes")
	r.install(t, 3, fast...)
	r.startLoad(t, r.caFile())
	replace := func(t *testing.T, pod, size int, lose func()) {
		before := r.load.WaitForVoters(t, 3)[r.host(pod)]
		lose()
		if got := r.waitForCluster(t, size)[r.host(pod)]; got == "" || got == before {
			t.Errorf("got the node id %q, want a new one", got)
		}
	}
	r.step(t, "BeforeTheFirstUpgrade", func(t *testing.T) { replace(t, 0, 3, func() { r.loseVolumes(t, 0) }) })
	r.step(t, "SamePodAfterTheFirstUpgrade", func(t *testing.T) {
		r.upgrade(t)
		replace(t, 0, 3, func() { r.loseVolumes(t, 0) })
	})
	// Three empty nodes now see each other, which is enough for a bootstrap.
	r.step(t, "WhileScalingToFive", func(t *testing.T) {
		replace(t, 1, 5, func() {
			if err := r.tryUpgrade("--set", "replicas=5"); err != nil {
				t.Fatal(err, r.hookLog())
			}
			r.loseVolumes(t, 1)
		})
	})
	r.checkLedger(t)
}

func TestRestartsOfAllPods(t *testing.T) {
	t.Parallel()
	r := newRelease(t, "pawl-restarts")
	r.install(t, 3, fast...)
	r.startLoad(t, r.caFile())
	deleteAll := func(t *testing.T) {
		before := r.uids(3)
		r.kubectl(t, "delete", "pods", "--all", "--wait=false")
		for i, uid := range before {
			r.waitForNewPod(t, i, uid)
		}
	}
	r.step(t, "NewAddressesAndLateNames", func(t *testing.T) {
		thaw := k.freezeNames(r.name)
		deleteAll(t)
		for i := range 3 {
			r.waitForLog(t, i, "no leader")
		}
		if n := r.readyPods(); n != 0 {
			t.Errorf("%d pods are ready before they can find each other, want 0", n)
		}
		thaw()
		r.waitForCluster(t, 3)
	})
	r.step(t, "SwappedAddresses", func(t *testing.T) {
		before := []podState{r.pod(0), r.pod(1), r.pod(2)}
		for i := range 3 {
			k.assignAddress(r.podKey(i), before[(i+1)%3].address)
		}
		deleteAll(t)
		r.waitForCluster(t, 3)
		if got := r.pod(0).address; got != before[1].address {
			t.Errorf("pod 0 has the address %s, want %s", got, before[1].address)
		}
	})
	r.step(t, "ScaleToZeroAndBack", func(t *testing.T) {
		r.upgrade(t, "--set", "stopped=true")
		r.waitForPods(t, 0)
		r.upgrade(t, "--set", "stopped=false")
		r.waitForCluster(t, 3)
	})
	r.step(t, "UninstallAndInstall", func(t *testing.T) {
		if _, err := r.helm("uninstall", "--wait"); err != nil {
			t.Fatal(err)
		}
		r.waitForPods(t, 0)
		r.install(t, 3, fast...)
		r.waitForCluster(t, 3)
	})
	r.checkLedger(t)
}
