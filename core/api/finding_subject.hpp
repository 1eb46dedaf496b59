// The pool, mirror or schedule that a finding is about.
//
// The wire format of Finding is released, and has a field only for a node. So a text names any other subject by its
// first quotation, after the word for its kind: "... pool 'fast' ...". Names that follow cannot change the subject.
#pragma once
#include <string>

#include "core/api/protocol.hpp"

namespace sd::client {

struct FindingSubject {
  std::string kind, name;  // both empty if the finding is about a node or the cluster
};
FindingSubject subject_of(const Finding& finding);

// Empty unless the subject is a pool.
std::string pool_of(const Finding& finding);

}  // namespace sd::client
