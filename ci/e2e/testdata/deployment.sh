# Stand-ins for the machine-level commands of docs/reference/manual-setup.md; see TestDeployment.
# TOP has a directory for each machine, and MACHINE names the one that runs the current block.
set -e
# This shell leads a process group, which contains everything that it starts except the apus daemons.
trap 'kill $(cat "$TOP"/*/apus.pid) || :; kill -KILL 0' EXIT
exec 9>&1 # daemons inherit it, so the test's pipe closes when the last one has exited

apt() { :; }
chronyc() { :; }
mkfs.xfs() { :; }
mount() { :; }
chown() { :; }

# rsync OPTION... FILE... ADDRESS:DIRECTORY
rsync() {
  local target=${*: -1} file
  target=${target%%:*}
  target=$TOP/store${target: -1}
  for file in "${@:1:$#-1}"; do
    [[ $file == -* ]] || { cp "$file" "$target/.new" && mv "$target/.new" "$target/etc/swift/$file"; } || return
  done
}

sleep() {
  local builder
  for builder in *.builder; do apus ring-builder "$builder" pretend_min_part_hours_passed; done
}

# localize writes the machine's daemon configuration to run/, with the test's paths and intervals.
localize() {
  local root=$TOP/$MACHINE file
  cp "$root"/etc/swift/*.conf "$root/run"
  for file in "$root"/run/*-server.conf "$root"/run/*-reconciler.conf; do
    [ ! -e "$file" ] || sed -i -e '/^interval = /d' -e "s/= 127.0.0.1$/= 127.0.0.1${MACHINE#store}/" -e "/^\[DEFAULT\]/a\\
swift_dir = $root/etc/swift\ndevices = $root/srv/node\nmount_check = false\nrecon_cache_path = $root/run\\
log_address = $TOP/log\ninterval = 1\nconn_timeout = 60\npost_quorum_timeout = 60" "$file"
  done
}

apus() {
  case "$1 $2" in
  "node "*) localize && command apus node "$TOP/$MACHINE/run" "${@:3}" ;;
  "health --wait") await_health "${@:4}" ;;
  *) command apus "$@" ;;
  esac
}

# await_health reloads the nodes between checks. Otherwise they would take 15 seconds to notice
# a new ring and 20 to save their findings.
await_health() {
  local pause
  for pause in 2 2 2 2 3 3 4 5 6 8 10 15 20; do
    command apus health "$@" >/dev/null && echo "== healthy after $SECONDS s" && return
    kill -USR1 $(cat "$TOP"/*/apus.pid)
    command sleep $pause
  done
  command apus health "$@" || exit 1
}

# retry SECONDS COMMAND...
retry() {
  local deadline=$((SECONDS + $1))
  until "${@:2}"; do
    ((SECONDS < deadline)) || { echo "timed out: ${*:2}" && exit 1; }
    command sleep 0.1
  done
}

listening() { (: <>"/dev/tcp/$1/$2") 2>/dev/null; }
closed() { ! listening "$@"; }

systemctl() {
  local root=$TOP/$MACHINE ip=127.0.0.1${MACHINE#store} port
  case "$*" in
  "enable --now chrony") ;;
  "restart memcached")
    memcached $(sed "s/^-u .*/-u $(id -un)/" "$root/etc/memcached.conf") &
    retry 30 listening "$ip" "$PORT_11211"
    ;;
  "restart nginx")
    sed -i "s/listen 443/listen $ip:$PORT_443/; s/127.0.0.1:/$ip:/" "$root"/etc/nginx/conf.d/*.conf
    echo "daemon off; master_process off; pid nginx.pid; events {} http { access_log off; $(
      printf '%s_temp_path run; ' client_body proxy fastcgi uwsgi scgi) include etc/nginx/conf.d/*.conf; }" >"$root/nginx.conf"
    nginx -p "$root" -c nginx.conf -e stderr &
    retry 30 listening "$ip" "$PORT_443"
    ;;
  "enable --now swift-"* | "start swift-"*)
    localize
    (exec apus node "$root/run") &
    echo $! >"$root/apus.pid"
    for port in $PORT_6200 $PORT_6201 $PORT_6202 $PORT_8080; do retry 30 listening "$ip" "$port"; done
    ;;
  "disable --now swift-"* | "stop swift-"*)
    kill "$(cat "$root/apus.pid")" && rm "$root/apus.pid"
    for port in $PORT_6200 $PORT_6201 $PORT_6202 $PORT_8080; do retry 30 closed "$ip" "$port"; done
    ;;
  *) echo "the test has no stand-in for: systemctl $*" && exit 1 ;;
  esac
}
export -f rsync # for the page's own scripts

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.11 \
  -keyout "$TOP/key.pem" -out "$TOP/fullchain.pem"
export CURL_CA_BUNDLE=$TOP/fullchain.pem
for root in "$TOP"/store{1,2,3,4}; do
  mkdir -p "$root"/{root,run,etc/{swift,nginx/conf.d,ssl/storage}}
  cp "$TOP"/*.pem "$root/etc/ssl/storage"
done
