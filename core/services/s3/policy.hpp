// Bucket policies: statements that allow or deny actions on a bucket and its objects.
// https://docs.aws.amazon.com/AmazonS3/latest/userguide/bucket-policies.html
#pragma once
#include <cstdint>
#include <expected>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/services/s3/condition.hpp"
#include "core/services/s3/error.hpp"

namespace sd::s3 {

inline constexpr std::size_t max_policy = 20 << 10;  // bytes
inline constexpr std::size_t max_policy_variables = 100;

class Policy {
 public:
  enum class Effect : std::uint8_t { none, allow, deny };

  // For a new policy. Fails with MalformedPolicy on anything that would be ignored or misread: a misspelt "Condition"
  // must not leave an unconditional grant.
  static std::expected<Policy, Error> parse(std::string_view json, std::string_view bucket);
  // For a stored policy, which an older release may have accepted. A statement that `parse` refuses grants nothing but
  // still denies. A policy that cannot be read at all denies everything.
  static Policy load(std::string_view json, std::string_view bucket);

  Effect evaluate(const PolicyRequest& request) const;  // a denial beats all else
  bool is_public() const;         // it grants something to everybody, not only to fixed users or networks
  std::size_t variables() const;  // occurrences of "${"

 private:
  struct Statement {
    bool allow = false, not_principal = false, not_action = false, not_resource = false;
    std::vector<std::string> principals{}, actions{}, resources{};
    std::vector<Condition> conditions{};
    std::size_t variables = 0;
    std::optional<std::string> problem{};  // why `parse` refuses it
  };
  static std::expected<Statement, Error> read_statement(const nlohmann::json& from, std::string_view bucket);
  static std::expected<Policy, Error> read(const nlohmann::json& document, std::string_view bucket);
  static bool applies(const Statement& statement, const PolicyRequest& request);
  std::vector<Statement> statements_;
};

}  // namespace sd::s3
