// Runs Kubernetes' network tests without the rest of its test binary, and without any cloud provider.
package main

import (
	"flag"
	"log"
	"os"
	"testing"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	"k8s.io/kubernetes/test/e2e/framework"
	_ "k8s.io/kubernetes/test/e2e/network"
)

// RunSpecs also returns the result that it reports here.
type ignoredResult struct{}

func (ignoredResult) Fail() {}

func main() {
	// The ginkgo command passes the flags of a test binary.
	testing.Init()
	framework.RegisterCommonFlags(flag.CommandLine)
	framework.RegisterClusterFlags(flag.CommandLine)
	flag.Parse()
	framework.AfterReadingAllFlags(&framework.TestContext)
	framework.TestContext.IPFamily = "ipv4"
	gomega.RegisterFailHandler(framework.Fail)

	suite, reporter := framework.CreateGinkgoConfig()
	if len(suite.FocusStrings) == 0 {
		log.Fatal("set --focus: some of the other tests contact public hosts")
	}
	if !ginkgo.RunSpecs(ignoredResult{}, "LoadBalancer", suite, reporter) {
		os.Exit(1)
	}
}
