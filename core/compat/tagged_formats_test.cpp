// The tagged records of released levels keep their field numbers, types and bounds. Fields and values may be added.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <sstream>

#include "core/api/mirror_wire.hpp"
#include "core/api/protocol.hpp"
#include "core/base/source_directory_test.hpp"
#include "core/cluster/state.hpp"
#include "core/wire/record.hpp"

namespace sd::compat {
namespace tagged_formats_test {

// The fields of each record, as NUMBER=TYPE. A nested record is named by its parent and its number: "state.13".
using Schema = std::map<std::string, std::vector<std::string>>;

class FieldLister {
 public:
  template <typename Record>
  static void add(Schema& schema, const std::string& name, Level level) {
    Record record{};
    FieldLister f(schema, name, level);
    wire::visit_fields(record, f);
  }
  const Level level;

  FieldLister& at(std::uint32_t number) {
    next_ = number;
    return *this;
  }
  template <typename... T>
  void operator()(const T&...) {
    (field(type_of<T>()), ...);
  }
  void choice(auto, auto last) { field(enumeration(static_cast<unsigned>(last) + 1)); }
  void text(const std::string&, std::size_t max) { field("text(" + std::to_string(max) + ")"); }
  template <typename List>
  void list(const List&, std::size_t max) {
    field(repeated<typename List::value_type>(max));
  }
  template <typename K, typename V>
  void map(const std::map<K, V>&, std::size_t max) {
    field(repeated<std::pair<K, V>>(max));
  }
  template <typename K, typename V>
  void values(const std::map<K, V>&, std::size_t max, auto) {
    field(repeated<V>(max));
  }
  void demand(bool) {}

 private:
  FieldLister(Schema& schema, std::string name, Level at) : level(at), schema_(schema), name_(std::move(name)) {
    schema_.try_emplace(name_);
  }

  void field(const std::string& type) { schema_[name_].push_back(std::to_string(next_++) + "=" + type); }
  // One mark for each value, so that an enumeration with further values begins with the same text.
  static std::string enumeration(std::size_t values) { return "enum" + std::string(values, '+'); }
  template <typename T>
  std::string repeated(std::size_t max) {
    return std::to_string(max) + "*" + type_of<T>();
  }
  template <typename T>
  std::string type_of() {
    if constexpr (std::is_enum_v<T>) {
      return enumeration(static_cast<std::size_t>(T::count_));
    } else if constexpr (std::is_same_v<T, bool>) {
      return "bool";
    } else if constexpr (wire::Integer<T>) {
      return "u" + std::to_string(8 * sizeof(T));
    } else if constexpr (std::is_same_v<T, std::string>) {
      return "utf8";
    } else if constexpr (std::is_same_v<T, wire::Bytes>) {
      return "bytes";
    } else if constexpr (std::is_same_v<T, wire::IpAddress>) {
      return "address";
    } else if constexpr (requires(T value) { value.has_value(); }) {
      return "?" + type_of<typename T::value_type>();
    } else if constexpr (requires { typename T::allocator_type; }) {
      return repeated<typename T::value_type>(wire::max_elements);
    } else {
      add<T>(schema_, name_ + "." + std::to_string(next_), level);
      return "record";
    }
  }

  Schema& schema_;
  std::string name_;
  std::uint32_t next_ = 1;
};

void add_replies(Schema& schema, Level level) {
  using namespace client;
#define SD_REPLY(Type) FieldLister::add<Type>(schema, #Type, level);
  // clang-format off
  SD_REPLY(AttachmentList) SD_REPLY(AttributeList) SD_REPLY(BackupJobPage) SD_REPLY(CacheHitList) SD_REPLY(ChangePage)
  SD_REPLY(CheckReport) SD_REPLY(ClusterReport) SD_REPLY(DegradedVdiPage) SD_REPLY(DiskUserList) SD_REPLY(Failure)
  SD_REPLY(FlattenReport) SD_REPLY(GrantsReport) SD_REPLY(GroupPage) SD_REPLY(HolderPage) SD_REPLY(MinCopiesReport)
  SD_REPLY(MirrorEntry) SD_REPLY(MirrorJobList) SD_REPLY(MirrorPage) SD_REPLY(MirrorPlan) SD_REPLY(MirrorTarget)
  SD_REPLY(MirrorTicket) SD_REPLY(NbdHostReport) SD_REPLY(NodeDiskList) SD_REPLY(NodeDriveList)
  SD_REPLY(NodeLabelReport) SD_REPLY(NodeReport) SD_REPLY(ObjectPlaces) SD_REPLY(PinPage) SD_REPLY(PoolReport)
  SD_REPLY(PoolSetPreview) SD_REPLY(RecoveryReport) SD_REPLY(SchedulePage) SD_REPLY(SecurityReport)
  SD_REPLY(SlowNodeReport) SD_REPLY(TrafficReport) SD_REPLY(TrashPage) SD_REPLY(UpgradeReport) SD_REPLY(UsagePage)
  SD_REPLY(UsageReport) SD_REPLY(UserKeyList) SD_REPLY(VdiCheckReport) SD_REPLY(VdiDetailsPage) SD_REPLY(VdiId)
  SD_REPLY(VdiPage) SD_REPLY(VdiTreePage) SD_REPLY(WeakVdiPage)
  // clang-format on
#undef SD_REPLY
}

Schema current_schema(Level level) {
  Schema schema;
  FieldLister::add<cluster::State>(schema, "state", level);
  std::size_t kind = 0;
  cluster::CommandBody::each_type(
      [&]<typename T> { FieldLister::add<T>(schema, "command-" + std::to_string(++kind), level); });
  client::SdRequest::each_type(
      [&]<typename T> { FieldLister::add<T>(schema, "request-" + std::to_string(T::number), level); });
  add_replies(schema, level);
  return schema;
}

std::string to_text(const Schema& schema) {
  std::string text;
  for (const auto& [record, fields] : schema) {
    text += record;
    for (const std::string& field : fields) text += " " + field;
    text += "\n";
  }
  return text;
}

// The records and fields of `promised` that the schema lacks.
std::vector<std::string> broken_promises(std::istream&& promised, const Schema& schema) {
  std::vector<std::string> broken;
  for (std::string line, record; std::getline(promised, line);) {
    std::istringstream words(line);
    words >> record;
    const auto found = schema.find(record);
    if (found == schema.end()) broken.push_back(record);
    for (std::string field; found != schema.end() && words >> field;) {
      const auto keeps = [&](const std::string& now) { return now == field || now.starts_with(field + "+"); };
      if (std::ranges::none_of(found->second, keeps)) broken.emplace_back(record).append(" ").append(field);
    }
  }
  return broken;
}

TEST(TaggedFormats, OfTheFifthLevelStayAsTheyAre) {
  const std::string file = source_directory() + "/core/compat/level5.txt";
  const Schema schema = current_schema(5);
  if (std::getenv("SD_REWRITE_GOLDEN")) std::ofstream(file) << to_text(schema);
  ASSERT_NE(std::ifstream(file).peek(), EOF) << file;
  EXPECT_EQ(broken_promises(std::ifstream(file), schema), std::vector<std::string>{})
      << "release 0.3.0 sends and stores these: see docs/design/api.md";
}

TEST(TaggedFormats, MayGainFieldsAndValuesButNotLoseOrChangeThem) {
  const Schema schema{{"a", {"1=u32", "2=enum+++", "5=bool"}}, {"new", {}}};
  const auto broken = [&](const char* promised) {
    return broken_promises(std::istringstream(promised), schema).size();
  };
  EXPECT_EQ(broken("a 1=u32 2=enum++"), 0u);
  for (const char* promised : {"a 1=u64", "a 2=enum++++", "a 3=bool", "gone"})
    EXPECT_EQ(broken(promised), 1u) << promised;
}

}  // namespace tagged_formats_test
}  // namespace sd::compat
