# Checks that find bugs. Style is left to clang-format and review.
Checks:
  - -*
  - bugprone-*
  - clang-analyzer-core.*
  - clang-analyzer-cplusplus.*
  - clang-analyzer-deadcode.*
  - clang-analyzer-unix.*
  - cert-err34-c
  - cert-flp30-c
  - cppcoreguidelines-slicing
  - misc-redundant-expression
  - misc-throw-by-value-catch-by-reference
  - misc-uniqueptr-reset-release
  # Matters of taste.
  - -bugprone-assignment-in-if-condition
  - -bugprone-branch-clone
  - -bugprone-easily-swappable-parameters
  - -bugprone-empty-catch
  - -bugprone-reserved-identifier
  - -bugprone-suspicious-string-compare
  - -bugprone-switch-missing-default-case
  # These flag every `4 * 1024` assigned to a size, and every signed iterator offset.
  - -bugprone-implicit-widening-of-multiplication-result
  - -bugprone-narrowing-conversions
  # It does not understand SD_ASSERT or ASSERT_TRUE, and may not terminate.
  - -bugprone-unchecked-optional-access
  # Each folder is linted as one file that includes its sources.
  - -bugprone-suspicious-include
  # Slow on library headers, and covered by the compilers.
  - -bugprone-chained-comparison
  - -bugprone-multiple-statement-macro
  - -bugprone-standalone-empty
  - -bugprone-stringview-nullptr
  - -bugprone-suspicious-semicolon
CheckOptions:
  bugprone-unused-return-value.AllowCastToVoid: true
WarningsAsErrors: '*'
# The analyzer's default depth takes minutes for a folder.
ExtraArgs: [-Xclang, -analyzer-config, -Xclang, 'mode=shallow,max-nodes=20000']
