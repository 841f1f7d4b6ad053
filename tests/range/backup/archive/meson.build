# The archive's tests.
