// Runs a survey of allocated space (core/space/usage_survey.hpp) over connections of its own. It blocks.
#pragma once
#include <atomic>
#include <memory>
#include <span>

#include "core/base/time.hpp"
#include "core/space/usage_survey.hpp"
#include "runtime/client/client_connection.hpp"

namespace sd::runtime {

struct SurveyAccess {
  int timeout_ms = 3000;                         // after which a node counts as silent
  std::shared_ptr<const secure::Keys> keys{};    // null: none
  const std::atomic<bool>* cancelled = nullptr;  // once set, every node counts as silent
};

client::UsageSurvey survey_nodes(std::span<const client::NodeEntry> nodes, const client::UsageQuery& query,
                                 const SurveyAccess& access);

// For programs that poll: allows surveys a twentieth of the time, so a large cluster is surveyed less often.
class SurveyPace {
 public:
  bool is_due() const;
  void begin();
  void end();

 private:
  Time began_ = 0, due_ = 0;
};

}  // namespace sd::runtime
