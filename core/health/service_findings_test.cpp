#include "core/health/service_findings.hpp"

#include "core/cluster/log_test.hpp"

namespace sd::client::service_findings_test {

using namespace cluster;

class ServiceFindings : public cluster::testing::Log {
 protected:
  std::string findings() {
    std::vector<Finding> all = watch_.observe(now, state);
    add_service_findings(state, all);
    std::string codes;
    for (const Finding& finding : all) codes += finding.code + (finding.severity == Severity::note ? " (note)" : "");
    return codes;
  }
  // Observes once a second.
  std::string findings_after(unsigned span_s) {
    for (; span_s > 0; --span_s, now += seconds(1)) findings();
    return findings();
  }
  void lock() { ASSERT_EQ(run(LockDisk{vdi(catalog).vid, vdi(catalog).known_as, {1, 1, 1}}), Status::ok); }
  void unlock() { run(UnlockDisk{vdi(catalog).vid, vdi(catalog).known_as, vdi(catalog).lock.since()}); }

  const std::string catalog = ".http.2.catalog";
  Time now = seconds(100);

 private:
  CatalogWatch watch_;
};

TEST_F(ServiceFindings, ACatalogNeedsASteadyHolder) {
  create(catalog, 1);
  lock();
  EXPECT_EQ(findings_after(60), "");
  unlock();
  EXPECT_EQ(findings_after(3), "") << "a handover";
  for (int i = 0; i < 6; ++i) {
    unlock();
    lock();
    findings_after(3);
  }
  EXPECT_EQ(findings(), "CATALOG_UNHELD") << "it does not open";
  EXPECT_EQ(findings_after(5), "");
  unlock();
  EXPECT_EQ(findings_after(20), "CATALOG_UNHELD");
  create(".http.offline", 1);
  EXPECT_EQ(findings(), "SERVICE_OFFLINE");
}

TEST_F(ServiceFindings, InternalVdisAreComparedWithTheirPool) {
  for (const char* name : {".http.data", ".http.data.1", ".fs..data.home"}) create(name, 1);
  EXPECT_EQ(findings(), "");
  run(AlterDefault{2});
  EXPECT_EQ(findings(), "WEAK_SERVICE (note)WEAK_SERVICE");
  run(AlterVdi{id(".http.data"), 2, 0});
  EXPECT_EQ(findings(), "WEAK_SERVICE (note)");
}

}  // namespace sd::client::service_findings_test
