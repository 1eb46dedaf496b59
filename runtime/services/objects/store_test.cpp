#include "runtime/services/objects/store.hpp"

#include <gtest/gtest.h>

#include "runtime/services/catalog/memory_catalog_test.hpp"

namespace sd::http::store::store_test {

constexpr Moment now = 1'000'000;

void with_bucket(const std::function<void(Database&, const Bucket&)>& test) {
  const Status status = catalog::MemoryCatalog().run([&](Database& db) {
    db.script("DROP TABLE objects");
    schema(db);
    Bucket bucket;
    bucket.name = "photos";
    bucket.owner = "owner";
    bucket.id = create_bucket(db, bucket);
    test(db, bucket);
  });
  EXPECT_EQ(status, Status::ok);
}

Object put(Database& db, const Bucket& bucket, const std::string& key, const std::string& owner = "owner") {
  Object object;
  object.key = key;
  object.owner = owner;
  const Body body;
  FreedList freed;
  return put_object(db, bucket, object, &body, {}, now, freed).value();
}

TEST(ObjectRows, ASlowRequestCommitsWithTheCurrentVersioningAndRetention) {
  with_bucket([](Database& db, const Bucket& at_start) {
    put(db, at_start, "replaced");
    put(db, at_start, "deleted");
    Bucket changed = at_start;
    changed.versioning = Versioning::on;
    update_bucket(db, changed);
    set_setting(db, changed.id, "object-lock",
                "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>"
                "<Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>");

    const Object late = put(db, at_start, "replaced");
    EXPECT_FALSE(late.null_version);
    EXPECT_TRUE(late.lock.protects(now));
    FreedList freed;
    EXPECT_TRUE(delete_object(db, at_start, "deleted", {}, {}, "owner", now, freed).value().delete_marker);
    EXPECT_TRUE(find_object(db, at_start.id, "deleted", null_version));
  });
}

TEST(ObjectRows, ALostBucketGoesToNoAccountThatOnlyWroteIntoIt) {
  with_bucket([](Database& db, const Bucket& bucket) {
    put(db, bucket, "private");
    db.run("DELETE FROM buckets");
    EXPECT_EQ(recreate_lost_buckets(db, "lost-a-", now).at(0).owner, "owner");
    put(db, bucket, "dropped", "guest");
    db.run("DELETE FROM buckets");
    const Bucket shared = recreate_lost_buckets(db, "lost-b-", now).at(0);
    EXPECT_EQ(shared.owner, shared.name);
    EXPECT_TRUE(find_object(db, shared.id, "private"));
  });
}

}  // namespace sd::http::store::store_test
