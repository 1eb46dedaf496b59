// What names mean: bound names, and those of internal VDIs.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/admin/fake_backend.hpp"
#include "core/api/bound_name.hpp"
#include "core/api/internal_vdis.hpp"
#include "core/services/http/disks.hpp"

namespace sd::client {
namespace vdi_names_test {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

struct VdiNames : ::testing::Test {
  VdiNames() {
    backend.join(1, 1);
    cluster::Format format;
    format.uuid = 1;
    format.copies = 1;
    EXPECT_EQ(backend.apply(format).status, Status::ok);
  }
  const cluster::Vdi* find(const std::string& name) const { return find_by_name(backend.state(), name); }
  void apply(cluster::CommandBody command) { ASSERT_EQ(backend.apply(std::move(command)).status, Status::ok); }
  void create(const std::string& name) { apply(cluster::CreateVdi{name, 1u << 20, 1, 0}); }
  void remove(const std::string& name) { apply(cluster::DeleteVdi{find(name)->disk()}); }
  std::vector<std::string> orphans() const { return orphaned_vdis(backend.state()); }

  BufferPool pool;
  FakeBackend backend{pool};
};

TEST_F(VdiNames, ABoundNameSurvivesASnapshotAndNeverMeansAnotherVdi) {
  create("a");
  const std::string bound = bound_name("a", find("a")->known_as);
  apply(cluster::SnapshotVdi{find("a")->disk(), "s"});
  EXPECT_EQ(find(bound), find("a"));
  for (const char* malformed : {"a?", "a?id=", "a?id=0", "a?exclusive", "?id=1"})
    EXPECT_EQ(find(malformed), nullptr) << malformed;
  apply(cluster::RenameVdi{find("a")->disk(), "b"});
  create("a");
  EXPECT_EQ(find(bound), nullptr);
}

TEST_F(VdiNames, OrphansAreInternalVdisWhoseOwnerIsGone) {
  const std::string coded = std::string(http::data_disk) + ".4-2";
  for (const char* name : {".fs..catalog", ".fs.home", ".fs..data.home", ".fs..snapshot.home+s", ".hidden", "plain",
                           http::catalog_disk, http::data_disk, coded.c_str()})
    create(name);
  for (const char* tag : {"s", ".temporary"}) apply(cluster::SnapshotVdi{find(".fs..data.home")->disk(), tag});
  EXPECT_THAT(orphans(), IsEmpty());
  remove(".fs..snapshot.home+s");
  EXPECT_THAT(orphans(), ElementsAre(".fs..data.home@s"));
  remove(".fs..data.home@s");
  remove(".fs.home");
  remove(http::catalog_disk);
  create(".fs.empty");
  EXPECT_THAT(orphans(), ElementsAre(".fs..data.home", ".fs.empty", http::data_disk, coded));
}

}  // namespace vdi_names_test
}  // namespace sd::client
