# shellcheck shell=bash
# The wheel, installed from its file outside the checkout; sourced by run. LONG=1 starts 200 brokers instead of 20.
# PYTHON selects the interpreter.

WHEEL_HOME=$(mktemp -d "${TMPDIR:-/tmp}/gregor wheel.XXXXXX")
WHEEL_PYTHON=$("${PYTHON:-python3}" -c 'import sys; print(sys.executable)')
WHEEL_VENV=$WHEEL_HOME/venv

# as_python_user COMMAND... runs in WHEEL_HOME, with no program on the PATH and no activated virtual environment.
as_python_user() {
  timeout 3600 env -C "$WHEEL_HOME" -u GREGOR_BINARY -u PYTHONPATH -u PYTHONDONTWRITEBYTECODE -u VIRTUAL_ENV PATH="$WHEEL_HOME/empty" "$@"
}

build_wheel() {
  go -C ../tools/release run . -binary "$GREGOR" -only wheel -out "$WHEEL_HOME/dist" &&
    (cd "$WHEEL_HOME/dist" && sha256sum --strict --check SHA256SUMS) && WHEEL=$(echo "$WHEEL_HOME"/dist/*.whl)
}

install_python_example() {
  { "$WHEEL_PYTHON" -c 'import ensurepip' || install_package python3-venv; } && "$WHEEL_PYTHON" -m venv "$WHEEL_VENV" &&
    cp -r ../examples/python "$WHEEL_HOME/example" && cp -r ../packages/python/tests "$WHEEL_HOME/tests" &&
    as_python_user venv/bin/python -m pip install -q --no-index "$WHEEL" &&
    as_python_user venv/bin/python -m pip install -q --no-compile -r example/requirements.txt pytest-xdist==3.9.0 uv==0.14.1 &&
    cmp "$GREGOR" "$WHEEL_VENV/bin/gregor" && as_python_user venv/bin/gregor version
}

# starts_cluster [VARIABLE=VALUE...] PYTHON runs the command and a cluster, without pytest.
starts_cluster() {
  as_python_user "$@" -m gregor version && as_python_user "$@" -c '
import gregor, sys
with gregor.Cluster() as cluster:
    cluster.create_topic("t")
assert "pytest" not in sys.modules'
}

wheel_with_pip_user() {
  local base=PYTHONUSERBASE=$WHEEL_HOME/user
  "$WHEEL_PYTHON" -m venv --without-pip --system-site-packages "$WHEEL_HOME/system" &&
    as_python_user "$base" venv/bin/python -m pip --python system/bin/python install -q --no-index --user "$WHEEL" &&
    [ -x "$WHEEL_HOME/user/bin/gregor" ] && starts_cluster "$base" system/bin/python
}

# pip records the binary of --target two directories higher than it is. Another program there must not be run.
wheel_with_pip_target() {
  as_python_user venv/bin/python -m pip install -q --no-index --target pip/target --only-binary :all: --platform "musllinux_1_1_$(uname -m)" "$WHEEL" &&
    install -D /bin/true "$WHEEL_HOME/bin/gregor" && starts_cluster PYTHONPATH=pip/target "$WHEEL_PYTHON" &&
    rm "$WHEEL_HOME/pip/target/bin/gregor" && as_python_user PYTHONPATH=pip/target "$WHEEL_PYTHON" -m gregor version 2>&1 | grep 'reinstall the wheel'
}

wheel_with_uv() {
  local uv=(as_python_user venv/bin/uv --offline --no-config --cache-dir uv/cache)
  "${uv[@]}" venv --python "$WHEEL_PYTHON" uv/venv &&
    "${uv[@]}" pip install --python uv/venv --link-mode symlink "$WHEEL" && starts_cluster uv/venv/bin/python &&
    "${uv[@]}" pip install --python "$WHEEL_PYTHON" --target uv/target "$WHEEL" && starts_cluster PYTHONPATH=uv/target "$WHEEL_PYTHON"
}

python_manual_shows_example() {
  "$WHEEL_PYTHON" - <<'END'
import pathlib, re
files = [path.read_text() for path in pathlib.Path("../examples/python").glob("*.py")]
blocks = re.findall(r"(?s)```python\n(.*?)```", pathlib.Path("../docs/testing-python.md").read_text())
assert blocks
for block in blocks:
    assert any(block in text for text in files), block
END
}

WHEEL=
check "the release tool builds the wheel" build_wheel
check "pip installs the wheel, and the gregor command is the binary" install_python_example
check "the Python example passes" as_python_user venv/bin/python -m pytest example
check "the tests of the Python package pass" as_python_user venv/bin/python -m pytest --basetemp pytest tests
check "the wheel works with pip install --user" wheel_with_pip_user
check "the wheel works with pip install --target, by its musl tag" wheel_with_pip_target
check "the wheel works with uv" wheel_with_uv
check "the manual shows the code of the Python example" python_manual_shows_example
rm -rf "$WHEEL_HOME"
