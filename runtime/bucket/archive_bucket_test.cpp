#include "runtime/bucket/archive_bucket.hpp"

#include <gmock/gmock.h>

#include "runtime/backup/archive_tasks.hpp"
#include "runtime/backup/memory_cluster_test.hpp"
#include "runtime/backup/scheduled_saves.hpp"
#include "runtime/bucket/memory_bucket_test.hpp"

namespace sd::backup {
namespace archive_bucket_test {

using testing::ElementsAre;
using testing::HasSubstr;
using Result = MemoryBucket::Result;

// Runs 1 to 3 have snapshots of a VDI that differ little, so their contents can be stored as differences.
class BucketArchive : public MemoryClusterTest {
 protected:
  BucketArchive() {
    create("v", 8192);
    Random random(1);
    std::string data(8192, '\0');
    for (char& c : data) c = static_cast<char>(random.below(256));
    for (const char* tag : {"1", "2", "3"}) {
      write("v", 0, data.replace(0, 1, tag));
      take_snapshot(vdis, "v", tag);
    }
  }
  Archive open(ArchivePurpose purpose = ArchivePurpose::saving) {
    return Archive(open_archive_bucket(bucket->access(), purpose));
  }
  client::BackupJob job(std::uint64_t run) const {
    return {"s", schedule_id, run, false, std::to_string(run), run, {}, {}, {"v"}};
  }
  void save(std::uint64_t run) {
    Archive archive = open();
    save_run(context, vdis, archive, job(run));
  }
  std::string remove(std::uint64_t run) {
    Archive archive = open();
    return remove_run(vdis, archive, job(run));
  }
  // Their names.
  std::vector<std::string> verify_saves() {
    const Archive archive = open(ArchivePurpose::reading);
    for (const auto& [name, saved] : all_saves(archive))
      EXPECT_EQ(archive.get(read_page(archive, saved.disks.at(0), 0).at(0).content),
                image("v@" + name.substr(0, 1)).objects.at(0));
    return archive.saves();
  }
  void let_locks_expire() { bucket->sleep_ms(2'500'000); }

  // For each request of `first`: the process stops before that request reaches the server, its lock expires, `second`
  // runs, and only then the request arrives.
  void pause_everywhere(const std::function<void()>& first, const std::function<void()>& second,
                        const std::function<void()>& verify) {
    const auto initial = bucket->objects;
    for (int at = 0;; ++at) {
      SCOPED_TRACE(at);
      bucket->objects = initial;
      std::vector<std::pair<HttpRequest, std::string>> late;
      bucket->network = [&, seen = 0](const HttpRequest& request) mutable -> Result {
        if (seen++ < at) return bucket->serve(request);
        late.emplace_back(request, request.body);
        return std::unexpected(HttpFailure{"paused", true, false});
      };
      failure_of(first);
      bucket->network = nullptr;
      if (late.empty()) return;
      let_locks_expire();
      second();
      for (auto& [request, body] : late) {
        request.body = body;
        if (request.headers.has("authorization")) resign(request);
        bucket->serve(request);
      }
      ASSERT_EQ(failure_of(verify), "");
    }
  }
  // Leases in this test outlast a signature in a header; real ones do not.
  void resign(HttpRequest& request) {
    for (const char* name : {"authorization", "x-amz-date", "x-amz-content-sha256"}) request.headers.remove(name);
    sign_s3_request(request, {"key", "secret"}, bucket->region, bucket->monotonic_ms(), std::nullopt);
  }

  std::shared_ptr<MemoryBucket> bucket = std::make_shared<MemoryBucket>();
  std::uint64_t schedule_id = 1;
};

class PausedWriter : public BucketArchive, public testing::WithParamInterface<MemoryBucket::Conditions> {
 protected:
  PausedWriter() { bucket->conditions = GetParam(); }
};
INSTANTIATE_TEST_SUITE_P(ConditionalWrites, PausedWriter,
                         testing::Values(MemoryBucket::Conditions::honoured, MemoryBucket::Conditions::ignored,
                                         MemoryBucket::Conditions::refused));

TEST_P(PausedWriter, CannotDeleteWhatALaterSaveUses) {
  save(1);
  save(2);
  remove(1);
  pause_everywhere([&] { remove(2); }, [&] { save(2); }, [&] { EXPECT_THAT(verify_saves(), ElementsAre("2")); });
}

TEST_P(PausedWriter, CannotCommitAfterItsContentsWereCollected) {
  save(1);
  pause_everywhere([&] { save(2); }, [&] { remove(1); },
                   [&] {
                     verify_saves();
                     save(2);
                     EXPECT_THAT(verify_saves(), ElementsAre("2"));
                   });
}

TEST_P(PausedWriter, CannotReplaceContentsByADifference) {
  save(1);
  const auto take_over = [&] {
    remove(1);
    save(2);
    save(3);
  };
  pause_everywhere([&] { save(2); }, take_over, [&] { EXPECT_THAT(verify_saves(), ElementsAre("2", "3")); });
}

TEST_F(BucketArchive, AnInterruptedFirstSaveIsContinued) {
  pause_everywhere([&] { save(1); }, [&] { save(1); }, [&] { EXPECT_THAT(verify_saves(), ElementsAre("1")); });
}

TEST_F(BucketArchive, ALostReplyAtAnyPointLosesAndLeavesNothing) {
  for (int at = 0; at <= bucket->requests; ++at) {
    SCOPED_TRACE(at);
    bucket->objects.clear();
    bucket->requests = 0;
    bucket->network = [&](const HttpRequest& request) -> Result {
      const HttpReply reply = bucket->serve(request);
      return bucket->requests == at ? MemoryBucket::lost() : reply;
    };
    for (const unsigned run : {1, 2}) {
      save(run);
      let_locks_expire();
    }
    remove(1);
    ASSERT_THAT(verify_saves(), ElementsAre("2"));
    let_locks_expire();
    remove(2);
    for (const auto& [key, bytes] : bucket->objects) ASSERT_FALSE(key.starts_with("p/contents/"));
  }
}

TEST_F(BucketArchive, TheNextWriterWaitsUntilAnUnansweredDeleteHasExpired) {
  save(1);
  HttpRequest late;
  bucket->network = [&](const HttpRequest& request) -> Result {
    if (!late.method.empty() || request.method != "DELETE") return bucket->serve(request);
    late = request;
    return MemoryBucket::lost();
  };
  remove(1);
  bucket->sleep_ms(1'700'000);  // most of the lease
  save(1);
  EXPECT_EQ(bucket->serve(late).status, 403);
}

TEST_F(BucketArchive, OfTwoWritersThatStartTogetherOneWithdraws) {
  save(1);
  std::unique_ptr<ArchiveStorage> other;
  bucket->network = [&, raced = false](const HttpRequest& request) mutable {
    if (request.method == "PUT" && !std::exchange(raced, true))
      other = open_archive_bucket(bucket->access(), ArchivePurpose::saving);
    return bucket->serve(request);
  };
  EXPECT_THAT(
      failure_of([&] { open_archive_bucket(bucket->access("s3+http://s3.invalid/b/p"), ArchivePurpose::removing); }),
      HasSubstr("8: another process"));
  other.reset();
  for (const auto& [key, bytes] : bucket->objects) EXPECT_FALSE(key.starts_with("p/locks/"));
}

TEST_F(BucketArchive, NothingIsDeletedIfAListingOmitsWhatIsKnownToExist) {
  save(1);
  save(2);
  const auto before = bucket->objects;
  for (const char* folder : {"saves", "locks"}) {
    bucket->network = [&](const HttpRequest& request) {
      if (!request.query.contains(folder)) return bucket->serve(request);
      return bucket->reply(200, "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>");
    };
    EXPECT_THAT(failure_of([&] { remove(1); }), HasSubstr("listing"));
    EXPECT_EQ(bucket->objects, before);
  }
}

TEST_F(BucketArchive, ARunRemovesOnlyItsOwnSave) {
  save(1);
  bucket->objects["p/contents/notes"] = "foreign";
  const auto before = bucket->objects;
  for (const bool other_cluster : {false, true}) {
    schedule_id = other_cluster ? 1 : 2;
    cluster.status.uuid = other_cluster ? 1 : 0;
    remove(1);
    save(1);
    save(1);
    EXPECT_EQ(verify_saves().size(), 2u);
    remove(1);
    EXPECT_EQ(bucket->objects, before);
  }
}

TEST_F(BucketArchive, ADamagedSaveStopsOnlyTheFreeingOfSpace) {
  save(1);
  bucket->objects["p/saves/9"] = "damaged";
  save(2);
  EXPECT_THAT(remove(1), HasSubstr("damaged"));
  bucket->objects.erase("p/saves/9");
  EXPECT_THAT(verify_saves(), ElementsAre("2"));
}

TEST_F(BucketArchive, DamagedSavesExpireLikeOthers) {
  for (const unsigned run : {1u, 2u, 3u}) save(run);
  bucket->objects.at("p/saves/1") = bucket->objects.at("p/saves/2") = "damaged";
  EXPECT_THAT(remove(1), HasSubstr("cannot read the save '2'"));
  EXPECT_EQ(remove(2), "");
  EXPECT_THAT(verify_saves(), ElementsAre("3"));
}

TEST_F(BucketArchive, EachRunFindsEarlierRunsThatAreDamagedOrMissing) {
  for (const unsigned run : {1u, 2u, 3u}) save(run);
  client::BackupJob third = job(3);
  third.saved = {{1, 1, "1"}, {2, 2, "2"}};
  const auto audit = [&] {
    Archive archive = open();
    for (const client::SavedRun& run : save_run(context, vdis, archive, third))
      third.saved.at(run.run - 1).damage = run.damage;
    return std::pair(third.saved[0].damage, third.saved[1].damage);
  };
  const std::pair<std::string, std::string> none;
  EXPECT_EQ(audit(), none);
  const auto before = bucket->objects;
  const Archive reader = open(ArchivePurpose::reading);
  const ContentHash second = read_page(reader, read_save(reader, "2").disks.at(0), 0).at(0).content.hash;
  bucket->objects.erase("p/saves/1");
  bucket->objects.at("p/" + content_path(second)).back() ^= 1;
  third.verify_every_s = 1;
  EXPECT_EQ(audit(), std::pair(std::string("missing"), hash_text(second)));
  third.verify_every_s = UINT32_MAX;
  EXPECT_EQ(audit().second, hash_text(second)) << "it is not forgotten";
  bucket->objects = before;
  EXPECT_EQ(audit(), none);
}

class DamagedBucket : public BucketArchive, public testing::WithParamInterface<unsigned> {};
INSTANTIATE_TEST_SUITE_P(Seeds, DamagedBucket, testing::Range(0u, 8u));

// Each backup verifies everything. Whatever it then calls good is loaded, and whatever it calls damaged must not load.
TEST_P(DamagedBucket, TheVerdictsOfASchedulesRunsAreTrue) {
  Random random(GetParam());
  std::vector<client::SavedRun> runs;
  for (std::uint64_t run = 10; run < 34; ++run) {
    const std::string tag = std::to_string(run);
    if (random.below(4) != 0) write("v", random.below(8000), tag);
    take_snapshot(vdis, "v", tag);
    client::BackupJob next = job(run);
    next.verify_every_s = 1;
    next.saved = runs;
    {
      Archive archive = open();
      for (const client::SavedRun& verdict : save_run(context, vdis, archive, next))
        std::ranges::find(runs, verdict.run, &client::SavedRun::run)->damage = verdict.damage;
    }
    runs.push_back({run, run, tag});
    for (const client::SavedRun& each : runs) {
      const Archive archive = open(ArchivePurpose::reading);
      const std::string prefix = tag + "-" + each.tag + "-";
      const std::string error = failure_of([&] {
        load_disks(context, vdis, archive, read_save(archive, each.tag),
                   {.disks = {}, .prefix = prefix, .redundancy = {}});
      });
      ASSERT_EQ(error.empty(), each.damage.empty()) << each.tag << " after " << tag << ": " << error << each.damage;
      if (!error.empty()) continue;
      EXPECT_EQ(image(prefix + "v"), image("v@" + each.tag));
      vdis.call(client::VdiDelete{prefix + "v"});
    }
    if (runs.size() > 4 && failure_of([&] { remove(runs.front().run); }).empty()) runs.erase(runs.begin());
    if (random.below(3) != 0) continue;
    // The first object is the archive's header.
    const auto file =
        std::next(bucket->objects.begin(), static_cast<int>(1 + random.below(bucket->objects.size() - 1)));
    if (const std::uint64_t how = random.below(3); how == 0 || file->second.empty())
      bucket->objects.erase(file);
    else if (how == 1)
      file->second.resize(file->second.size() / 2);
    else
      file->second[file->second.size() / 2] ^= 1;
  }
}

TEST_F(BucketArchive, AFileThatCannotBeReadIsNoBase) {
  save(1);
  const Archive reader = open(ArchivePurpose::reading);
  const std::string path = content_path(read_page(reader, read_save(reader, "1").disks.at(0), 0).at(0).content.hash);
  bucket->network = [&](const HttpRequest& request) -> Result {
    return request.path.ends_with(path) ? bucket->error(403, "InvalidObjectState") : bucket->serve(request);
  };
  save(2);
  bucket->network = nullptr;
  EXPECT_EQ(read_page(reader, read_save(reader, "2").disks.at(0), 0).at(0).content.files().size(), 1u);
}

TEST_F(BucketArchive, AFullBucketIsPrunedWithoutALock) {
  save(1);
  save(2);
  BucketAccess access = bucket->access();
  const auto prune = [&] {
    Archive archive(open_archive_bucket(access, ArchivePurpose::removing));
    delete_saves(archive, {"2"});
  };
  {
    const Archive writer = open();
    access.without_lock = true;
    EXPECT_THAT(failure_of(prune), HasSubstr("another process"));
  }
  bucket->network = [&](const HttpRequest& request) -> Result {
    return request.method == "PUT" ? bucket->error(400, "XMinioAdminBucketQuotaExceeded") : bucket->serve(request);
  };
  access.without_lock = false;
  EXPECT_THAT(failure_of(prune), HasSubstr("--without-lock"));
  access.without_lock = true;
  EXPECT_EQ(failure_of(prune), "");
  EXPECT_THAT(verify_saves(), ElementsAre("1"));
}

TEST_F(BucketArchive, AServerMayDenyReadsOfMissingKeys) {
  bucket->network = [&](const HttpRequest& request) -> Result {
    const HttpReply reply = bucket->serve(request);
    return reply.status == 404 ? bucket->error(403, "AccessDenied") : reply;
  };
  save(1);
  EXPECT_THAT(verify_saves(), ElementsAre("1"));
  bucket->network = [&](const HttpRequest& request) -> Result {
    return request.path.ends_with("/archive") ? bucket->error(403, "AccessDenied") : bucket->serve(request);
  };
  EXPECT_THAT(failure_of([&] { save(2); }), HasSubstr("AccessDenied"));
}

TEST_F(BucketArchive, AnExpiredTokenIsReadAgain) {
  save(1);
  bucket->network = [&](const HttpRequest& request) -> Result {
    const bool renewed = request.headers.get("x-amz-security-token") == "new";
    return renewed ? bucket->serve(request) : bucket->error(400, "ExpiredToken");
  };
  BucketAccess access = bucket->access();
  const auto list = [&] {
    EXPECT_THAT(open_archive_bucket(access, ArchivePurpose::reading)->saves(), ElementsAre("1"));
  };
  access.reread_credentials = [&] { return bucket->access().credentials; };
  EXPECT_THAT(failure_of(list), HasSubstr("ExpiredToken"));
  access.reread_credentials = [] { return S3Credentials{"key", "secret", "new"}; };
  EXPECT_EQ(failure_of(list), "");
}

TEST_F(BucketArchive, ForeignObjectsAreNoArchive) {
  bucket->objects["p/photo"] = "foreign";
  EXPECT_THAT(failure_of([&] { save(1); }), HasSubstr("not empty"));
  EXPECT_EQ(bucket->objects.size(), 1u);
}

TEST_F(BucketArchive, RequestsFollowTheChangesApartFromOneListing) {
  bucket->page_size = 20;
  {
    Archive archive = open();
    for (unsigned i = 0; i < 100; ++i) archive.put(std::to_string(i));
  }
  for (unsigned run = 10; run < 30; ++run) {
    write("v", 0, std::to_string(run));
    take_snapshot(vdis, "v", std::to_string(run));
    bucket->requests = 0;
    save(run);
  }
  EXPECT_LE(bucket->requests, 28 + (100 + 3 * 20) / 20);
}

}  // namespace archive_bucket_test
}  // namespace sd::backup
