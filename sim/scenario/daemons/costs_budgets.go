package daemons

// costsTable is the budget of each kind of daemon in each phase of [Costs], summed over all
// nodes. The columns are explained at [costColumn]. A daemon that is not listed in a phase
// must cost nothing. A name with a star is the daemon on the faulty node.
//
// Most costs vary with the seed, which determines the placement of partitions, the start times
// of daemons and the outcome of races. So a bound may be exceeded by a fifth, unless its
// minimum equals its maximum. Lower a bound when its cost drops, and give a reason when you
// raise one. Every run saves its own costs in the same format as costs.txt.
//
// A HEAD of an account or container, and so each miss of the info cache, reads a majority of
// the replicas. That of a container also reads the table of shard ranges. A file that bypasses the
// write-ahead log costs a sync of each directory above it, and a purge one of the device. Each server
// rewrites a device's label every 10 minutes, and a database auditor samples a device before each pass.
// A write tries a node that refuses connections, so that a restarted node misses nothing.
// It opens and reads an update slot, and writes it twice. A new slot costs two syncs of directories.
//
// "min-max" is for work that must not be skipped: each server syncs the writes that it
// acknowledges, a device is compared with every other that shares its data, an auditor reads every
// replica, a node receives the writes that it missed, and a full node still serves reads.
const costsTable = `
                           asked   dials            sent  opens  reads writes  names   syncs  looks             loaded    stored  lines
put: 20 small objects, one after another
  client                       0       0           25617      0      0      0      0       0      0                  0         0      0
  container-server         60-60       0            7236     21      0     70      9   60-75    544                  0     26612     60
  object-server            60-60      13           32562    246     87    466    207   60-76    469                987    211774     60
  proxy-server                20       5           95676      0      0      0      0       0      0                  0         0     20
together: 5 times 8 small objects at the same instant
  client                       0      32           51295      0      0      0      0       0      0                  0         0      0
  container-server       120-120       0           14472     31      0     70      9   10-96    946                  0     53112    120
  object-server          120-120      62           65485    325    144    811    372  10-125    803               1576    424744    120
  proxy-server                40      35          191713      0      0      0      0       0      4                  0         0     40
get: 20 small objects
  client                       0       0            5075      0      0      0      0       0      0                  0         0      0
  object-server            20-20       0           27476     22     22      0      0       0    136              20464         0     20
  proxy-server                20       5           35938      0      0      0      0       0      1                  0         0     20
head: 20 small objects
  client                       0       0            5095      0      0      0      0       0      0                  0         0      0
  object-server            20-20       0            7376     22      0      0      0       0    136                  0         0     20
  proxy-server                20       5           15879      0      0      0      0       0      3                  0         0     20
conditional: 20 unmodified objects
  client                       0       0            5437      0      0      0      0       0      0                  0         0      0
  object-server            20-20       0            7135     22     22      0      0       0    136              20464         0     20
  proxy-server                20       5           15959      0      0      0      0       0      1                  0         0     20
range: 10 bytes of each of 20 objects
  client                       0       0            5517      0      0      0      0       0      0                  0         0      0
  object-server            20-20       0            8502     22     22      0      0       0    136              20464         0     20
  proxy-server                20       5           17406      0      0      0      0       0      3                  0         0     20
list: 20 listings of a container, 20 of the account
  account-server           20-41       0           28481     17     86     20      3      20    367             103114    163186     41
  client                       0       0            9969      0      0      0      0       0      0                  0         0      0
  container-server         20-22       0          217763     17     86     20      3      20    225             131303    188254     20
  proxy-server                61       7           40826      0      0      0      0       0      4                  0         0     61
post: metadata of 20 objects
  client                       0       0            5879      0      0      0      0       0      0                  0         0      0
  container-server         60-60       0            7236     17      0     69      9   60-75    534                  0     33711     60
  object-server            60-60      13           42632    276    102    346     72   60-75    716               1002     97114     60
  proxy-server                20       5           33948      0      0      0      0       0      3                  0         0     20
copy: 20 objects
  client                       0       0            5507      0      0      0      0       0      0                  0         0      0
  container-server         60-61       0            7783     30     16     74      9   60-75    572              41224     26612     61
  object-server           80-140      15          120077    366    177    481    192   60-75   1097              61261    214774    140
  proxy-server                21       6          137581      0      0      0      0       0      3                  0         0     21
delete: 20 objects
  client                       0       0            5135      0      0      0      0       0      0                  0         0      0
  container-server         60-60       0            7416     17      0     69      9   60-75    473                  0     21226     60
  object-server            60-60      15           28883    300    114    358    132   60-75    654               1014     64654     60
  proxy-server                20       5           30330      0      0      0      0       0      3                  0         0     20
segments: 20 objects of 20 KiB
  client                       0       0          417185      0      0      0      0       0      0                  0         0      0
  container-server         60-61       0            7783     22     16     69      9   60-75    544              41224     26612     61
  object-server            60-60      13           34129    208     98    522    192   60-75    471                998   2549614     60
  proxy-server                21       6         1271987      0      0      0      0       0      3                  0         0     21
large: an object of 20 segments, read twice
  account-server               4       0            1680      5     25      0      0       0     35              62644         0      4
  client                       0       0             512      0      0      0      0       0      0                  0         0      0
  container-server             2       0            1100     10     44     12      2      12     40              91508    123016      2
  object-server            42-42       0          846224     44     44      0      0       0    281             842604         0     42
  proxy-server                45      24          841155      0      0      0      0       0      5                  0         0     45
first: the first 3 passes of all daemons
  account-auditor              0       0               0    192    538    118     63     121    809     721029-1096422    790916     36
  account-reaper               0       0               0    102    295     88     18      88    448             608557    783627     16
  account-replicator           0      44           19762    280    719    125     72     137   1915            1071313    735951     72
  account-server             191       0           45258    541   1184    379     78     466   2933            2468587   2350239    125
  container-auditor            0       0               0    296   1507    174     78     196   2133    3111531-3868679   1461858     36
  container-reconciler         0      25            9744     15     10      0      0       0     10                881         0      8
  container-replicator         0      78           58821    646   2294    289    110     350   8781            3241744   1686689     72
  container-server           220       0          118748    678   2227    387    105     478   5053            4985656   2834303     62
  container-sync               0      59          431936    119    204     48     14      58    509             288370    359246     31
  container-updater            0      77           25477    324    965    225     59     249   1735            1707995   1571611     12
  object-auditor               0       0               0   1686   1391     78   1172      64   9397    5282894-6462213     25825     44
  object-expirer               0      18            7473     23     27      5      3       0     15               4767      3499     18
  object-reconstructor        0       0               0     44     65     12     12       0     32              12947      9195     44
  object-replicator            0     113           25326    464    466    117    537     161   2895              69495     43153     76
  object-server              200      13         1419417    489    569     82    366     105   2133            2781440    353659     56
  object-updater               0       0               0     57     78     14     12       6    155              14782     11324     12
  proxy-server                28      42          360691      0      0      0      0       0     23                  0         0     28
order: 10 passes of all daemons in a healthy cluster
  account-auditor              0       0               0    348   1708     83    120      83   2420    2694771-3986584     20448     80
  account-reaper               0       0               0  60-63    430      0      0       0    797            1010843         0     40
  account-replicator           0     142           25929    374    418     88    132      88   1320              42670     22606     80
  account-server         120-190       0           31868    188    340      4      8      12   1174             618851      1404     70
  container-auditor            0       0               0    704   5428     83    120      83   6680  10365034-14986613     24727     80
  container-reconciler         0      81           32481      0      0      0      0       0     22                  0         0     20
  container-replicator         0     121           69646    539    583     88    132      88   2651              71669     28043     80
  container-server       200-220       0           76800    500    430      4      8      12   3115              42904      1496     80
  container-sync               0       0               0  30-32    308      0      0       0    936             756618         0     30
  container-updater            0       0               0    338    297     42     40       0   1848              37974     16555     40
  object-auditor               0       0               0   5122   4235    206   3380      83  28847  18534829-21007418     77060    120
  object-expirer               0      67           24910     32     43     12     10       0     40               9866      9866     50
  object-reconstructor        0       0               0    120    160     40     40       0     80              37315     37315    120
  object-replicator            0     349           84420    387    548     88    132      88   2736              97654     51441    240
  object-server          480-480       0           31838      8      8      8      8      12   2153               1496      1496      0
  object-updater               0       0               0    124    164     42     40       0    450              35072     35070     40
new: 2 passes of all daemons after a new object
  account-auditor              0       0               0    100    300     56     34      56    520      538953-798715    340243     16
  account-reaper               0       0               0     40    136     40     10      40    228             321986    335840      8
  account-replicator           0      32           10836    121    284     38     31      38    786             411320    175117     49
  account-server              66       0           16348    149    431    114     26     136    839             951016    761018     28
  client                       0       1            1275      0      0      0      0       0      0                  0         0      0
  container-auditor            0       0               0    154   1098     34     30      34   1362    2073005-2534076    164759     16
  container-reconciler         0      17            6496      0      0      0      0       0      6                  0         0      4
  container-replicator         0      34           19836    160    380     48     34      52   1515             453062    205746     48
  container-server            93       0           25904    154    343     60     25      68   1102             651750    400262     21
  container-sync               0       0               0     11     63      0      0       0    206             151374         0      6
  container-updater            0      16       1377-3702     99    165     40     18      36    531             231363    224680      8
  object-auditor               0       0               0   1032    854     42    682      18   5820    3712646-4537975     16662     24
  object-expirer               0      14            4982      8     10      4      2       0      8               2031      2031     10
  object-reconstructor        0       0               0     24     32      8      8       0     16               7511      7511     24
  object-replicator            0      77           16884    112    157     25     33      40    667              27750     14309     48
  object-server            99-99       3            7959     71     59     41     32      40    499              10258     14981      3
  object-updater               0       0               0     28     37     10      9       0     99               8349      8349      9
  proxy-server                 4       8            6397      0      0      0      0       0      3                  0         0      4
away: 60 small objects and a container while a node is down
  account-server              10       0            2088     16     37      8      0      12     77              84161       352     10
  client                       0       2           77145      0      0      0      0       0      0                  0         0      0
  container-server           262       4           33521     34     34    269     31     295   2223              41224    287501    264
  object-server          180-180     129          129772    489    180   1347   1001 180-592   1667               2880    672718    324
  proxy-server                64      59          289272      0      0      0      0       0      5                  0         0     89
back: 3 passes of all daemons, started after the node is back
  account-auditor              0       0               0    129    439     63     47      68    661             974914    341354     27
  account-auditor*             0       0               0     48    201     24     19      26    230             478394    114046      9
  account-reaper               0       0               0     86    261     76     16      76    403             534705    671680     12
  account-reaper*              0       0               0     34    111     28      8      28    178             229694    223893      4
  account-replicator           0      44           16781    208    562     76     51      82   1486             869434    454018     54
  account-replicator*          0      18            7847     84    247     36     21      38    666             399363    225820     18
  account-server             116       0           29494    256    703    199     39     245   1670            1577426   1179470     56
  account-server*             59       0           15201    121    374     96     20     115    835             854697    586958     27
  container-auditor            0       0               0    184   1639     57     49      64   1820            4739790    299982     27
  container-auditor*           0       0               0     76    772     24     19      26    646            2322865    114487      9
  container-reconciler         0      52           20361     30     20      0      0       0     20               1665         0     20
  container-reconciler*        0      52           20361     30     20      0      0       0     20               1661         0     20
  container-replicator         0      52          177355    454   1915     65     59      79   7528            2843122    324283     54
  container-replicator*        0      26           55347    213    871     52     27      66   3455            1298363    321387     18
  container-server           407       0          110622   1095   2155    392     53     408   9826            4156688    628087    261
  container-server*          231       0           67992    641   1342    682    136     690   5438            2220237   5599351    129
  container-sync               0       0               0     64    170      0      0       0    396             323203         0     22
  container-sync*              0       0               0     29     80      0      0       0    184             157399         0     12
  container-updater            0      34            7417    189    574     69     25      68   1277             906663    473120      9
  container-updater*           0      22            5443    106    328     45     15      48    695             566550    242487      3
  object-auditor               0       0               0   1826   1668     75   1407      71  11275            6286029     30558     33
  object-auditor*              0       0               0    638    594     41    525      41   3930            2509470     19388     21
  object-expirer               0      18            7473     46     44     10     10       0     30               8253      5703     28
  object-expirer*              0      17            6005     46     44     10     10       0     30               8240      5695     28
  object-reconstructor        0       0               0     33     52      9      9       0     24              10822      7972     33
  object-reconstructor*       0       0               0     11     18      3      3       0      8               3816      2779     11
  object-replicator            0     119          119213    507    685    100    594     167   3265             175577     56756     63
  object-replicator*           0      30            6331    125    169     32     90      39    926              30295     18470     19
  object-server              120       0           27137    417    452     40    183      80   1627              91159     27097      0
  object-server*          72-123       0           22751    346    181    334    266      90   1421              35029 40000-165968      0
  object-updater               0      30          171108    165    441     11    261       5    239              90258      8769      9
  object-updater*              0       0               0     20     26      5      3       3     43               4820      3352      3
full: 20 small objects written and read 3 times while the disk of a node is full
  account-server               8       0            1822      8     36      0      0       0     40              86570         0      8
  account-server*              8       0            1822      6     22      0      0       0     38              43318         0      8
  client                       0       2           31959      0      0      0      0       0      0                  0         0      0
  container-server           260       0           32119    135     20    258     16     275   2106              43285    110750    260
  container-server*          128       0           32281    254     20    252    126       6   1161              43285         0    254
  object-server              266      10          200780   1073    366   1485    786     548   2811              68273    312078    392
  object-server*            5-38       0           48955     71     37      0      0       0    287              35100         0     39
  proxy-server               123      12          217000      0      0      0      0       0      5                  0         0    124
beside: 5 times 8 objects of 100 KiB at the same instant
  account-server              32       0           13888      5     45      0      0       0    259              63380         0     32
  client                       0      33         4127655      0      0      0      0       0      0                  0         0      0
  container-server       120-128       0           23216     38     40    113      9  10-119   1099              74332     54091    128
  object-server          120-120      60           68742    482    472    960    399  10-418   1409               2992  12534313    120
  proxy-server                72      56        12617153      0      0      0      0       0      5                  0         0     72
`
