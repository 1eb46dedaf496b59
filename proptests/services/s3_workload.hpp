// S3 and Swift clients. Every body has a size of its own, which is also its content ID and its value in a History.
//
// Not checked: that a listing shows one moment for all keys; policies, lifecycle rules, object lock, and the quotas of
// buckets and users.
#pragma once
#include <list>

#include "proptests/services/history.hpp"
#include "proptests/services/s3_client.hpp"

namespace sd::servicesim {

class S3Workload final : public Workload {
 public:
  explicit S3Workload(World& world) : world_(world), sim_(world.sim), client_(world) {}

  void set_up(Fiber& fiber) override;
  void step(Fiber& fiber) override;
  void probe_stale(Fiber& fiber, Process& former) override;
  bool send_once(Fiber& fiber, Process& to) override;
  void verify(Fiber& fiber, std::optional<Interval> saved) override;
  void delete_all(Fiber& fiber) override;
  bool fits(Fiber& fiber, std::uint32_t size) override;

 private:
  struct Bucket {
    std::string name;
    bool versioned = false, transient = false;  // a transient bucket is created and deleted at random
    std::optional<CatalogId> catalog{};
  };
  struct Key {
    const Bucket* bucket;
    std::string name, version{};
    std::string path() const { return "/" + bucket->name + "/" + name; }
    std::string query() const { return version.empty() ? "" : "versionId=" + version; }
  };
  struct Version {
    Key key;
    Interval written;
  };
  struct Style {
    Process* node = nullptr;
    bool slow = false, ranged = false, swift = false;
  };
  static constexpr std::array key_names{"a", "dir/b", "copy"};  // only the last is the target of copies

  // In s3_objects.cpp.
  std::uint32_t new_body(std::uint64_t least, std::uint64_t most);
  std::uint32_t new_body();
  HttpCall call_for(const char* method, const Key& key, const Style& style) const;
  void put(Fiber& fiber, const Key& key, std::uint32_t body, const Style& style);
  void abandon_put(Fiber& fiber, const Key& key);
  void get(Fiber& fiber, const Key& key, const Style& style);
  void remove(Fiber& fiber, const Key& key, const Style& style);
  void copy(Fiber& fiber, const Key& from, const Key& to);
  void upload_parts(Fiber& fiber, const Key& key);
  void use_version(Fiber& fiber);
  void end_write(const Key& key, std::size_t write, std::uint32_t body, const HttpReply& reply);
  void match_etag(std::string_view etag, std::uint32_t body);

  void list(Fiber& fiber, const Bucket& bucket);
  void change_bucket(Fiber& fiber, const Bucket& bucket, bool create);
  void rotate_key(Fiber& fiber);
  HttpReply must(Fiber& fiber, const HttpCall& call);
  // Fails the run unless the reply is a success, one of `refusals`, or an error that a fault explains.
  void expect(const HttpReply& reply, const Needs& needs, std::initializer_list<int> refusals = {404});
  History& history(const Key& key) { return histories_[key.path() + "?" + key.query()]; }
  History& history(const Bucket& bucket) { return histories_[bucket.name]; }
  void observe(History& of, const HttpReply& reply, History::Value value) {
    of.read(saved_.value_or(reply.when), value);
  }

  World& world_;
  Scheduler& sim_;
  S3Client client_;
  std::vector<Bucket> buckets_;
  std::map<std::string, History> histories_;
  std::vector<Version> versions_;
  std::set<std::uint32_t> bodies_;
  std::map<std::string, std::uint32_t> etags_;
  std::list<std::function<void()>> copies_;  // in flight; each adds its source's new bodies to its target's history
  std::string swift_token_, swift_root_;
  std::optional<Interval> saved_;  // after a restore, reads count as made during the save
};

}  // namespace sd::servicesim
